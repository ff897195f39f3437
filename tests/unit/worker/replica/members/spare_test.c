/* The leader's verdict for a damaged member with peer URLs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"

#define STAND_IN 9
#define HEARTBEAT_MS 100
#define ELECTION_MS 500
#define GRANTED "3: n1:1, n2:1"
#define NEEDED "3: of 3 voters, 1 are available without it, and 2 are needed"

static void pledge(struct alone *a, uint64_t from)
{
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_PLEDGE);
	peer_pledge_put(&frame, &(struct peer_pledge){ 1 });
	alone_receive(a, from, &frame);
}

static void greet(struct alone *a, uint64_t incarnation, const char *name, const char *peer, uint64_t cluster)
{
	const struct peer_hello hello = { .cluster = cluster,
		.incarnation = incarnation,
		.start = 1,
		.id = bytes_text(name),
		.peer = bytes_text(peer),
		.level = FEATURE_LEVEL_MOST,
		.founds = 1 };

	replica_on_hello(a->replica, &hello, NULL, a->now);
	replica_on_hello(a->replica, &hello, &hello.peer, a->now);
}

/* n1, n2 and n3 have founded a cluster in etcd's way, and n1 leads it. */
static int set_up(void **state)
{
	struct alone *a = *state = alone_new("");
	struct buf data = { 0 };

	raft_config_begin(&data, FEATURE_LEVEL_MOST);
	for (uint64_t id = 1; id <= 3; id++) {
		const char peer[] = { 'n', (char)('0' + id), ':', '1', '\0' };
		char urls[32];

		snprintf(urls, sizeof(urls), "http://%s,https://m%s", peer, peer);
		raft_config_put(&data, FEATURE_LEVEL_MOST,
		    &(struct raft_member){ id, RAFT_VOTER, bytes_of(peer, 2), bytes_text(peer),
			.level = FEATURE_LEVEL_MOST,
			.listing = { id, 1, bytes_text(urls), .unstarted = true } });
	}
	a->level_most = a->level_said = FEATURE_LEVEL_MOST;
	a->initial = (struct initial_cluster){ .members = blob_new(buf_bytes(&data)), .member_id = 1 };
	alone_kill(a);
	blob_unref(a->initial.members);
	buf_free(&data);
	greet(a, 2, "n2", "n2:1", 0);
	greet(a, 3, "n3", "n3:1", 0);
	pledge(a, 2);
	pledge(a, 3);
	alone_pass(a, HEARTBEAT_MS);
	greet(a, 2, "n2", "n2:1", replica_cluster(a->replica));
	greet(a, 3, "n3", "n3:1", replica_cluster(a->replica));
	alone_elect(a);
	alone_accept_all(a);
	return 0;
}

static int tear_down(void **state)
{
	alone_free(*state);
	return 0;
}

/* Returns the round of the next heartbeat. */
static uint64_t await_heartbeat(struct alone *a)
{
	struct raft_message m;

	alone_clear(a);
	alone_pass(a, HEARTBEAT_MS);
	assert_true(alone_sent_raft(a, RAFT_HEARTBEAT, &m) > 0);
	return m.heartbeat.round;
}

static void answer_heartbeat(struct alone *a, uint64_t round, bool quarantined)
{
	struct raft_message m = { .type = RAFT_HEARTBEAT_ANSWER, .from = 2, .term = alone_view(a).term };

	m.heartbeat_answer.round = round;
	m.heartbeat_answer.quarantined = quarantined;
	alone_raft(a, &m);
}

/* `dialed` is NULL for a caller that the leader has not dialed. */
static void stand_in(struct alone *a, const char *name, const char *dialed)
{
	const struct bytes address = bytes_text(dialed != NULL ? dialed : "n3:1");
	const struct peer_hello hello = { .incarnation = STAND_IN,
		.start = 1,
		.id = bytes_text(name),
		.peer = bytes_text("n3:1"),
		.damaged = 1 };

	replica_on_hello(a->replica, &hello, dialed != NULL ? &address : NULL, a->now);
}

static void damage_n3(struct alone *a, const char *name)
{
	replica_on_lost(a->replica, 3, a->now);
	stand_in(a, name, "n3:1");
}

/* "INCARNATION: OBJECTION" or "INCARNATION: PEERS" as of the next heartbeat; empty if none is sent. Valid until the next call. */
static const char *next_verdict(struct alone *a)
{
	static char text[256];

	await_heartbeat(a);
	text[0] = '\0';
	for (size_t i = 0; i < a->frame_count; i++) {
		struct reader r = reader_of(blob_bytes(a->frames[i].bytes));
		struct peer_spare m;

		if (wire_get_u8(&r) == PEER_SPARE && peer_spare_get(&r, &m))
			snprintf(text, sizeof(text), "%u: %.*s%.*s", (unsigned)m.incarnation,
			    (int)m.objection.size, (const char *)m.objection.data, (int)m.peers.size,
			    (const char *)m.peers.data);
	}
	return text;
}

static void only_answers_to_later_heartbeats_count(void **state)
{
	struct alone *a = *state;
	uint64_t earlier = await_heartbeat(a);

	damage_n3(a, "n3");
	answer_heartbeat(a, earlier, false);
	assert_string_equal(next_verdict(a), NEEDED);
	answer_heartbeat(a, await_heartbeat(a), false);
	assert_string_equal(next_verdict(a), GRANTED);
}

static void a_quarantined_voter_does_not_count(void **state)
{
	struct alone *a = *state;

	damage_n3(a, "n3");
	answer_heartbeat(a, await_heartbeat(a), true);
	assert_string_equal(next_verdict(a), NEEDED);
}

static void a_voter_that_has_gone_does_not_count(void **state)
{
	struct alone *a = *state;

	damage_n3(a, "n3");
	answer_heartbeat(a, await_heartbeat(a), false);
	replica_on_lost(a->replica, 2, a->now);
	assert_string_equal(next_verdict(a), NEEDED);
}

static void a_leader_without_a_majority_gives_no_verdict(void **state)
{
	damage_n3(*state, "n3");
	alone_pass(*state, ELECTION_MS);
	alone_clear(*state);
	alone_pass(*state, ELECTION_MS);
	assert_int_equal(alone_sent(*state, PEER_SPARE), 0);
}

static void one_trusted_voter_suffices_for_a_node_that_keeps_its_log(void **state)
{
	struct alone *a = *state;
	struct peer_hello hello = { .incarnation = STAND_IN,
		.start = 1,
		.id = bytes_text("n3"),
		.peer = bytes_text("n3:1"),
		.damaged = DAMAGE_STATE };

	replica_on_lost(a->replica, 3, a->now);
	replica_on_hello(a->replica, &hello, &hello.peer, a->now);
	assert_string_equal(next_verdict(a), GRANTED);
	alone_pass(a, 2 * (int64_t)ELECTION_MS);
	assert_int_equal(alone_view(a).leader, 0);
	alone_clear(a);
	alone_pass(a, 2 * (int64_t)ELECTION_MS);
	assert_true(alone_sent(a, PEER_SPARE) > 0);
	hello.id = bytes_text("other");
	replica_on_hello(a->replica, &hello, &hello.peer, a->now);
	alone_clear(a);
	alone_pass(a, 2 * (int64_t)ELECTION_MS);
	assert_int_equal(alone_sent(a, PEER_SPARE), 0);
}

static void a_member_that_still_runs_is_not_repaired(void **state)
{
	struct alone *a = *state;

	stand_in(a, "n3", "n3:1");
	answer_heartbeat(a, await_heartbeat(a), false);
	assert_string_equal(next_verdict(a), "3: another process of this member is connected to the leader");
}

static void a_node_with_another_name_learns_no_member(void **state)
{
	struct alone *a = *state;

	damage_n3(a, "other");
	answer_heartbeat(a, await_heartbeat(a), false);
	assert_string_equal(next_verdict(a), "0: ");
}

static void only_the_node_at_a_members_address_gets_a_verdict(void **state)
{
	struct alone *a = *state;

	replica_on_lost(a->replica, 3, a->now);
	stand_in(a, "n3", NULL);
	answer_heartbeat(a, await_heartbeat(a), false);
	assert_string_equal(next_verdict(a), "");
	stand_in(a, "n3", "elsewhere:1");
	answer_heartbeat(a, await_heartbeat(a), false);
	assert_string_equal(next_verdict(a), "");
}

static void a_member_is_found_at_each_of_its_urls(void **state)
{
	struct alone *a = *state;

	damage_n3(a, "n3");
	stand_in(a, "n3", "mn3:1");
	answer_heartbeat(a, await_heartbeat(a), false);
	assert_string_equal(next_verdict(a), GRANTED);
	stand_in(a, "n3", "3:1");
	assert_string_equal(next_verdict(a), "");
}

static void a_voter_that_is_behind_the_damaged_log_objects(void **state)
{
	struct alone *a = *state;
	const struct raft_pos last = alone_view(a).last;
	struct peer_hello hello = { .incarnation = STAND_IN,
		.start = 1,
		.id = bytes_text("n3"),
		.peer = bytes_text("n3:1"),
		.damaged = DAMAGE_STATE,
		.base_term = last.term };

	replica_on_lost(a->replica, 3, a->now);
	alone_pass(a, 3 * (int64_t)ELECTION_MS);
	for (hello.base_index = last.index; hello.base_index <= last.index + 1; hello.base_index++) {
		struct peer_spare m = { 0 };

		replica_on_hello(a->replica, &hello, &hello.peer, a->now);
		alone_clear(a);
		alone_pass(a, 2 * (int64_t)ELECTION_MS);
		for (size_t i = 0; i < a->frame_count; i++) {
			struct reader r = reader_of(blob_bytes(a->frames[i].bytes));

			if (wire_get_u8(&r) == PEER_SPARE)
				assert_true(peer_spare_get(&r, &m));
		}
		assert_true(m.leaderless);
		assert_int_equal(m.objection.size > 0, hello.base_index > last.index);
	}
}

static void a_member_without_peer_urls_gets_the_same_verdict(void **state)
{
	struct peer_hello hello = { .incarnation = STAND_IN,
		.start = 1,
		.id = bytes_text("n3"),
		.peer = bytes_text("n3:1"),
		.damaged = DAMAGE_ANY,
		.stands_for = 4 };
	struct alone *a;

	alone_free(*state);
	a = *state = alone_leader_of("n1=n1:1, n2=n2:1, n3=n3:1");
	alone_hello(a, 2, replica_cluster(a->replica), false);
	damage_n3(a, "n3");
	assert_string_equal(next_verdict(a), NEEDED);
	answer_heartbeat(a, await_heartbeat(a), false);
	assert_string_equal(next_verdict(a), GRANTED);
	replica_on_hello(a->replica, &hello, &hello.peer, a->now);
	assert_string_equal(next_verdict(a), "0: ");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(only_answers_to_later_heartbeats_count, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_quarantined_voter_does_not_count, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_voter_that_has_gone_does_not_count, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    a_leader_without_a_majority_gives_no_verdict, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    one_trusted_voter_suffices_for_a_node_that_keeps_its_log, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_member_that_still_runs_is_not_repaired, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_node_with_another_name_learns_no_member, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    only_the_node_at_a_members_address_gets_a_verdict, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_member_is_found_at_each_of_its_urls, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    a_voter_that_is_behind_the_damaged_log_objects, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    a_member_without_peer_urls_gets_the_same_verdict, set_up, tear_down),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
