/* Members in etcd's way: the founding by a majority, places for nodes that join later, and etcd's rules for changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "common/ipc/member.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/members/late_call.h"

#define CLUSTER_ID 77
#define RESERVED 400

/* A node without a cluster says hello on both connections. */
static void greet_as(
    struct alone *a, uint64_t incarnation, const char *name, const char *peer, uint64_t founds)
{
	const struct peer_hello hello = { .incarnation = incarnation,
		.start = 1,
		.id = bytes_text(name),
		.peer = bytes_text(peer),
		.http = bytes_text("http://there"),
		.level = FEATURE_LEVEL_MOST,
		.peer_urls = bytes_text(peer),
		.founds = founds };

	replica_on_hello(a->replica, &hello, NULL, a->now);
	replica_on_hello(a->replica, &hello, &hello.peer, a->now);
}

/* `order` has the numbers of n1, n2 and n3, as their member ids sort them. */
static struct alone *start_with_urls(const char *order, bool exists, const char *urls_of_n2)
{
	struct alone *a = alone_new("");
	struct buf data = { 0 };

	raft_config_begin(&data, FEATURE_LEVEL_MOST);
	for (const char *n = order; *n != '\0'; n++) {
		const char peer[] = { 'n', *n, ':', '1', '\0' };
		uint64_t id = 100 * (uint64_t)(*n - '0');

		raft_config_put(&data, FEATURE_LEVEL_MOST,
		    &(struct raft_member){ id, RAFT_VOTER, bytes_of(peer, 2), bytes_text(peer),
			.level = FEATURE_LEVEL_MOST,
			.listing = {
			    id, CLUSTER_ID, bytes_text(*n == '2' ? urls_of_n2 : peer), .unstarted = true } });
	}
	a->level_most = a->level_said = FEATURE_LEVEL_MOST;
	a->initial = (struct initial_cluster){ blob_new(buf_bytes(&data)), 100, exists, .takeover = NULL };
	alone_kill(a);
	blob_unref(a->initial.members);
	a->initial.members = NULL;
	buf_free(&data);
	return a;
}

static struct alone *start_initial(const char *order, bool exists)
{
	return start_with_urls(order, exists, "n2:1");
}

static void pledge_for(struct alone *a, uint64_t from, int ms)
{
	for (; ms > 0 && replica_raft(a->replica) == NULL; ms -= 100) {
		struct buf frame = { 0 };

		wire_put_u8(&frame, PEER_PLEDGE);
		peer_pledge_put(&frame, &(struct peer_pledge){ CLUSTER_ID });
		alone_receive(a, from, &frame);
		alone_pass(a, 100);
	}
}

static struct raft_member listed(const struct alone *a, uint64_t member_id)
{
	struct raft_member m = { 0 };

	assert_true(raft_config_find_listed(raft_config(replica_raft(a->replica)), member_id, &m));
	return m;
}

static void a_majority_founds_after_it_has_waited_for_the_rest(void **state)
{
	struct alone *a = start_initial("123", false);

	(void)state;
	greet_as(a, 2, "n2", "n2:1", CLUSTER_ID);
	for (int i = 0; i < 30; i++)
		alone_pass(a, 100);
	assert_null(replica_raft(a->replica));
	assert_non_null(strstr(alone_problem(a), "n3 at n3:1 is not responding"));
	pledge_for(a, 2, 1000);
	assert_null(replica_raft(a->replica));
	pledge_for(a, 2, 1000);
	assert_non_null(replica_raft(a->replica));
	assert_true(listed(a, 100).incarnation == a->self && listed(a, 200).incarnation == 2);
	assert_true(listed(a, 300).listing.unstarted && listed(a, 300).roles == RAFT_VOTER);
	assert_true(replica_standing(a->replica).listed_cluster == CLUSTER_ID &&
		    replica_cluster(a->replica) != CLUSTER_ID);
	alone_free(a);
}

static void greet_from_second_url(struct alone *a, uint64_t cluster)
{
	alone_hello_as(a, 9, "n2", "second:2", cluster, false);
	alone_pass(a, 100);
	assert_true(strstr(a->peers, "n2:1 ") != NULL && strstr(a->peers, "second") == NULL);
}

static void a_member_that_names_its_second_url_is_dialed_once(void **state)
{
	struct alone *a = start_with_urls("123", false, "http://n2:1,https://second:2");

	(void)state;
	greet_as(a, 3, "n3", "n3:1", CLUSTER_ID);
	pledge_for(a, 3, 6000);
	assert_non_null(replica_raft(a->replica));
	greet_from_second_url(a, replica_cluster(a->replica));
	alone_free(a);
	a = start_with_urls("123", true, "http://n2:1,https://second:2");
	greet_from_second_url(a, 5);
	alone_free(a);
}

static void a_pledge_binds_for_a_while_after_its_receiver_has_gone(void **state)
{
	struct alone *a = start_initial("231", false);

	(void)state;
	greet_as(a, 2, "n2", "n2:1", CLUSTER_ID);
	greet_as(a, 3, "n3", "n3:1", CLUSTER_ID);
	alone_pass(a, 100);
	assert_true(alone_sent(a, PEER_PLEDGE) == 1 && a->frames[0].to == 2);
	alone_clear(a);
	replica_on_unreachable(a->replica, 2, a->now);
	alone_pass(a, 1000);
	assert_int_equal(alone_sent(a, PEER_PLEDGE), 0);
	alone_pass(a, 1000);
	assert_true(alone_sent(a, PEER_PLEDGE) > 0 && a->frames[0].to == 3);
	alone_free(a);
}

static void a_node_that_cannot_call_gets_no_pledge(void **state)
{
	struct alone *a = start_initial("231", false);

	(void)state;
	greet_as(a, 2, "n2", "n2:1", CLUSTER_ID);
	replica_on_lost(a->replica, 2, a->now);
	greet_as(a, 3, "n3", "n3:1", CLUSTER_ID);
	alone_pass(a, 2000);
	assert_true(alone_sent(a, PEER_PLEDGE) > 0 && a->frames[0].to == 3);
	alone_free(a);
}

static void nothing_is_founded_beside_a_cluster_or_with_another_token(void **state)
{
	struct alone *a = start_initial("123", false);

	(void)state;
	greet_as(a, 2, "n2", "n2:1", CLUSTER_ID + 1);
	pledge_for(a, 2, 3000);
	assert_non_null(strstr(alone_problem(a), "a different name, initial cluster"));
	greet_as(a, 2, "n2", "n2:1", CLUSTER_ID);
	alone_hello(a, 3, 9, true);
	pledge_for(a, 2, 3000);
	assert_null(replica_raft(a->replica));
	assert_true(alone_sent(a, PEER_JOIN) > 0);
	alone_free(a);
}

static void a_node_that_is_to_join_founds_nothing(void **state)
{
	struct alone *a = start_initial("1", true);

	(void)state;
	alone_write(a, 1, "k");
	alone_pass(a, 3000);
	assert_null(replica_raft(a->replica));
	alone_free(a);
}

static enum err ask_change(struct alone *a, struct member_change c)
{
	alone_forget_answers(a);
	c.peer_urls = c.peer;
	alone_change(a, 1, &c);
	assert_non_null(alone_answered(a, 1));
	return alone_answered(a, 1)->error;
}

static enum err reserve(struct alone *a, uint64_t id, const char *peer, bool learner)
{
	return ask_change(a, (struct member_change){ MEMBER_RESERVE, .peer = bytes_text(peer),
				 .learner = learner, .member_id = id });
}

static struct alone *lead_with_a_reserved_place(bool learner)
{
	struct alone *a = start_initial("1", false);

	alone_pass(a, ALONE_LISTEN_MS);
	for (int i = 0; i < 20; i++)
		alone_pass(a, 100);
	assert_int_equal(reserve(a, RESERVED, "n4:1", learner), ERR_OK);
	return a;
}

/* Returns why the leader denies it; empty if it does not. Valid until the next call. */
static const char *ask_for_place(struct alone *a, uint64_t from, uint8_t members)
{
	static char why[512];
	struct buf frame = { 0 };

	alone_clear(a);
	wire_put_u8(&frame, PEER_JOIN);
	peer_join_put(&frame, &(struct peer_join){ members });
	alone_receive(a, from, &frame);
	why[0] = '\0';
	for (size_t i = 0; i < a->frame_count; i++) {
		struct reader r = reader_of(blob_bytes(a->frames[i].bytes));
		struct peer_join_denied m;

		if (wire_get_u8(&r) == PEER_JOIN_DENIED && peer_join_denied_get(&r, &m))
			snprintf(why, sizeof(why), "%.*s", (int)m.text.size, (const char *)m.text.data);
	}
	return why;
}

static void a_reserved_voter_has_no_vote_and_a_repetition_adds_no_second(void **state)
{
	struct alone *a = lead_with_a_reserved_place(false);

	(void)state;
	assert_int_equal(reserve(a, RESERVED, "n4:1", false), ERR_OK);
	assert_int_equal(reserve(a, 500, "n4:1", false), ERR_URL_IN_USE);
	assert_int_equal(reserve(a, 500, "n5:1", false), ERR_UNSTARTED);
	assert_int_equal(reserve(a, 500, "n5:1", true), ERR_NO_QUORUM);
	alone_pass(a, 3000);
	alone_write(a, 2, "k");
	assert_int_equal(alone_answered(a, 2)->error, ERR_OK);
	assert_int_equal(raft_config(replica_raft(a->replica))->count, 2);
	alone_free(a);
}

static void grant_votes(struct alone *a, uint8_t type, uint64_t term, uint64_t voters)
{
	for (uint64_t from = 2; from <= voters; from++) {
		struct raft_message grant = { .type = type, .from = from, .term = term };

		if (type == RAFT_PREVOTE_ANSWER)
			grant.prevote_answer.granted = 1;
		else
			grant.vote_answer.granted = 1;
		alone_raft(a, &grant);
	}
}

/* Returns a leader that has heard only the first `answering` voters, itself included, for more than an election timeout. */
static struct alone *lead_with_silent_voters(uint64_t voters, uint64_t answering)
{
	static const struct {
		const char *name, *peer;
	} nodes[] = { { "n2", "n2:1" }, { "n3", "n3:1" }, { "n4", "n4:1" }, { "n5", "n5:1" },
		{ "n6", "n6:1" }, { "n7", "n7:1" } };
	char order[] = "1234567";
	struct alone *a;
	uint64_t term;

	order[voters] = '\0';
	a = start_initial(order, false);
	for (uint64_t i = 2; i <= voters; i++)
		greet_as(a, i, nodes[i - 2].name, nodes[i - 2].peer, CLUSTER_ID);
	for (uint64_t i = 2; i <= voters; i++) {
		struct buf frame = { 0 };

		wire_put_u8(&frame, PEER_PLEDGE);
		peer_pledge_put(&frame, &(struct peer_pledge){ CLUSTER_ID });
		alone_receive(a, i, &frame);
	}
	alone_pass(a, 100);
	assert_non_null(replica_raft(a->replica));
	for (uint64_t i = 2; i <= voters; i++)
		alone_hello_as(
		    a, i, nodes[i - 2].name, nodes[i - 2].peer, replica_cluster(a->replica), false);
	alone_pass(a, 2000);
	term = alone_view(a).term + 1;
	grant_votes(a, RAFT_PREVOTE_ANSWER, term, voters);
	grant_votes(a, RAFT_VOTE_ANSWER, term, voters);
	for (int turn = 0; turn < 30; turn++) {
		alone_clear(a);
		alone_pass(a, 100);
		for (uint64_t i = 2; i <= (turn < 5 ? voters : answering); i++)
			alone_accept(a, i);
	}
	assert_int_equal(alone_view(a).role, RAFT_LEADER);
	return a;
}

static void an_addition_needs_a_majority_that_does_without_the_new_member(void **state)
{
	static const struct {
		uint64_t voters, answering;
		bool is_allowed;
	} cases[] = { { 2, 2, true }, { 3, 3, true }, { 3, 2, false }, { 4, 3, true }, { 5, 4, true },
		{ 5, 3, false }, { 6, 4, true }, { 7, 5, true }, { 7, 4, false } };

	(void)state;
	for (size_t i = 0; i < 2 * countof(cases); i++) {
		const struct member_change change = { MEMBER_RESERVE, .peer = bytes_text("n9:1"),
			.peer_urls = bytes_text("n9:1"), .learner = i % 2, .member_id = 900 };
		struct alone *a = lead_with_silent_voters(cases[i / 2].voters, cases[i / 2].answering);

		alone_change(a, 1, &change);
		for (uint64_t from = 2; from <= cases[i / 2].answering; from++)
			alone_accept(a, from);
		assert_non_null(alone_answered(a, 1));
		assert_int_equal(
		    alone_answered(a, 1)->error, cases[i / 2].is_allowed ? ERR_OK : ERR_NO_QUORUM);
		assert_true(!cases[i / 2].is_allowed || !(listed(a, 900).roles & RAFT_VOTER));
		alone_free(a);
	}
}

static void a_place_goes_to_one_node_under_its_own_incarnation(void **state)
{
	struct alone *a = lead_with_a_reserved_place(true);

	(void)state;
	assert_int_equal(
	    ask_change(a, (struct member_change){ MEMBER_PROMOTE, .member_id = RESERVED }), ERR_LEARNER_LAGS);
	greet_as(a, 5, "n5", "n5:1", 0);
	assert_non_null(strstr(ask_for_place(a, 5, 2), "no member has the peer URL n5:1"));
	greet_as(a, 4, "n1", "n4:1", 0);
	assert_non_null(strstr(ask_for_place(a, 4, 2), "another member has the name n1"));
	greet_as(a, 4, "n4", "n4:1", 0);
	assert_non_null(strstr(ask_for_place(a, 4, 3), "member count is unequal"));
	assert_string_equal(ask_for_place(a, 4, 2), "");
	assert_true(listed(a, RESERVED).incarnation == 4 && listed(a, RESERVED).roles == RAFT_LEARNER);
	assert_int_equal(raft_config(replica_raft(a->replica))->count, 2);

	greet_as(a, 6, "n4", "n4:1", 0);
	assert_non_null(strstr(ask_for_place(a, 6, 2), "already been bootstrapped"));
	replica_on_lost(a->replica, 4, a->now);
	assert_string_equal(ask_for_place(a, 6, 2), "");
	assert_true(listed(a, RESERVED).incarnation == 6 && listed(a, RESERVED).roles == RAFT_LEARNER);
	assert_true(raft_config_is_gone(raft_config(replica_raft(a->replica)), 4));
	alone_free(a);
}

/* The record of n4 still has the address that n5 has inherited. */
static void a_node_gets_the_place_with_its_own_url_first(void **state)
{
	struct alone *a = lead_with_a_reserved_place(true);
	const struct bytes stale = bytes_text("n4:1");

	(void)state;
	assert_int_equal(reserve(a, 500, "n5:1", false), ERR_OK);
	greet_as(a, 5, "n5", "n5:1", 0);
	replica_on_hello(a->replica,
	    &(struct peer_hello){ .incarnation = 5,
		.start = 1,
		.id = bytes_text("n5"),
		.peer = bytes_text("n5:1"),
		.level = FEATURE_LEVEL_MOST,
		.peer_urls = bytes_text("n5:1") },
	    &stale, a->now);
	assert_string_equal(ask_for_place(a, 5, 3), "");
	assert_int_equal(listed(a, 500).incarnation, 5);
	assert_true(listed(a, RESERVED).listing.unstarted);
	alone_free(a);
}

static void an_unstarted_member_is_not_on_the_roll(void **state)
{
	struct alone *a = start_initial("123", false);
	struct buf roll = { 0 };

	(void)state;
	greet_as(a, 2, "n2", "n2:1", CLUSTER_ID);
	pledge_for(a, 2, 3000);
	alone_hello(a, 2, replica_cluster(a->replica), false);
	alone_elect(a);
	alone_accept(a, 2);
	late_call_put_roll(a->replica, a->now, &roll);
	assert_int_equal(roll.size, 2 * sizeof(uint32_t));
	buf_free(&roll);
	alone_free(a);
}

static void an_earlier_version_is_asked_for_no_learner(void **state)
{
	struct alone *a = alone_follower_of("n1=n1:1, n2=n2:1, n3=n3:1", 2);

	(void)state;
	assert_int_equal(
	    ask_change(a, (struct member_change){ MEMBER_ADD, .peer = bytes_text("n4:1"), .learner = 1 }),
	    ERR_VERSION);
	assert_int_equal(reserve(a, RESERVED, "n4:1", false), ERR_VERSION);
	assert_int_equal(alone_sent(a, PEER_CHANGE), 0);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_majority_founds_after_it_has_waited_for_the_rest),
		cmocka_unit_test(a_member_that_names_its_second_url_is_dialed_once),
		cmocka_unit_test(a_pledge_binds_for_a_while_after_its_receiver_has_gone),
		cmocka_unit_test(a_node_that_cannot_call_gets_no_pledge),
		cmocka_unit_test(nothing_is_founded_beside_a_cluster_or_with_another_token),
		cmocka_unit_test(a_node_that_is_to_join_founds_nothing),
		cmocka_unit_test(a_reserved_voter_has_no_vote_and_a_repetition_adds_no_second),
		cmocka_unit_test(an_addition_needs_a_majority_that_does_without_the_new_member),
		cmocka_unit_test(a_place_goes_to_one_node_under_its_own_incarnation),
		cmocka_unit_test(a_node_gets_the_place_with_its_own_url_first),
		cmocka_unit_test(an_unstarted_member_is_not_on_the_roll),
		cmocka_unit_test(an_earlier_version_is_asked_for_no_learner),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
