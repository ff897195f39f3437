/* What a node asks the addresses in [cluster] join, and what it makes of their answers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "worker/replica/base/formation_state.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define SOME_CLUSTER 99
#define LONGEST_PAUSE_MS 60000

static char first[] = "a", second[] = "b", third[] = "c";
static char *addresses[] = { first, second }, *repair_addresses[] = { third };
static struct join_client client;
/* The request in progress; empty: there is none. */
static char asked[32];

static void note_request(void *arg, const char *address, enum join_request request)
{
	(void)arg;
	assert_string_equal(asked, "");
	(void)snprintf(asked, sizeof(asked), "%s %s", request == JOIN_GET_STATUS ? "GET" : "POST", address);
}

static void begin(struct alone *a, struct join_client c)
{
	client = c;
	client.join = (struct join_list){ addresses, 2 };
	client.ask = note_request;
	asked[0] = '\0';
	assert_true(replica_join(a->replica, &client, a->now));
	alone_pass(a, 1);
}

static struct alone *joiner_with(const char *members, struct join_client c)
{
	struct alone *a = alone_new(members);

	a->joins = true;
	alone_kill(a);
	begin(a, c);
	return a;
}

/* Answers the request, which must be this one, and waits for the next. */
static void answer(struct alone *a, const char *request, struct join_answer reply)
{
	assert_string_equal(asked, request);
	asked[0] = '\0';
	reply.why = "the reason";
	replica_on_join_answer(a->replica, &reply, a->now);
	alone_pass(a, 1);
	if (asked[0] == '\0')
		alone_pass(a, LONGEST_PAUSE_MS);
}

static void bootstrap_allows_a_cluster_only_after_the_last_address(void **state)
{
	(void)state;
	for (int listed = 0; listed < 2; listed++) {
		struct alone *a = joiner_with(listed ? LIST : "", (struct join_client){ .bootstrap = true });

		answer(a, "GET a", (struct join_answer){ .outcome = JOIN_NO_ANSWER });
		answer(a, "GET b", (struct join_answer){ .outcome = JOIN_ERROR });
		answer(a, "GET b", (struct join_answer){ .outcome = JOIN_NO_LEADER });
		assert_int_equal(formation_state(a->replica), FORMATION_JOINING);
		answer(a, "GET b", (struct join_answer){ .outcome = JOIN_OK });
		assert_int_equal(formation_state(a->replica), listed ? FORMATION_LISTED : FORMATION_ALONE);
		assert_string_equal(asked, "");
		alone_free(a);
	}
}

static void node_that_has_seen_a_cluster_founds_none(void **state)
{
	const struct join_answer signs[] = { { .cluster = SOME_CLUSTER }, { .outcome = JOIN_DENIED } };

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct alone *a = joiner_with("", (struct join_client){ .bootstrap = true });

		answer(a, "GET a", signs[i]);
		answer(a, "POST a", (struct join_answer){ .outcome = JOIN_NO_ANSWER });
		answer(a, "POST b", (struct join_answer){ .outcome = JOIN_NO_ANSWER });
		assert_string_equal(asked, "POST a");
		assert_int_equal(formation_state(a->replica), FORMATION_JOINING);
		alone_free(a);
	}
}

/* A member of its old cluster calls, while the addresses in [cluster] join are slow to fail. */
static void node_that_is_barred_while_it_looks_asks_to_be_added(void **)
{
	struct alone *a = joiner_with("", (struct join_client){ .bootstrap = true });
	struct buf frame = { 0 };

	for (int i = 0; i < 2; i++) {
		wire_put_u8(&frame, PEER_CLAIM);
		peer_claim_put(&frame, &(struct peer_claim){ SOME_CLUSTER });
		alone_receive(a, 2, &frame);
		alone_pass(a, ALONE_LISTEN_MS);
	}
	assert_int_equal(formation_state(a->replica), FORMATION_BARRED);
	answer(a, "GET a", (struct join_answer){ .outcome = JOIN_NO_ANSWER });
	answer(a, "GET b", (struct join_answer){ .outcome = JOIN_NO_ANSWER });
	assert_string_equal(asked, "POST a");
	assert_int_equal(formation_state(a->replica), FORMATION_BARRED);
	answer(a, "POST a", (struct join_answer){ .outcome = JOIN_ID_IN_USE });
	answer(a, "GET a", (struct join_answer){ .cluster = SOME_CLUSTER });
	assert_int_equal(formation_state(a->replica), FORMATION_VISITING);
	alone_free(a);
}

static void only_the_last_address_is_followed_by_a_pause(void **state)
{
	const struct join_answer silence = { .outcome = JOIN_NO_ANSWER, .why = "the reason" };
	const char *const at_once[] = { "POST b", "" };
	struct alone *a = joiner_with("", (struct join_client){ .bootstrap = true });

	(void)state;
	answer(a, "GET a", (struct join_answer){ .cluster = SOME_CLUSTER });
	for (size_t i = 0; i < 2; i++) {
		asked[0] = '\0';
		replica_on_join_answer(a->replica, &silence, a->now);
		alone_pass(a, 1);
		assert_string_equal(asked, at_once[i]);
	}
	alone_pass(a, LONGEST_PAUSE_MS);
	assert_string_equal(asked, "POST a");
	alone_free(a);
}

static void repair_ignores_bootstrap(void **state)
{
	struct alone *a = joiner_with("",
	    (struct join_client){ .bootstrap = true, .repairs = true, .repair = { repair_addresses, 1 } });

	(void)state;
	answer(a, "POST c", (struct join_answer){ .outcome = JOIN_NO_ANSWER });
	assert_string_equal(asked, "POST c");
	assert_int_equal(formation_state(a->replica), FORMATION_JOINING);
	alone_free(a);
}

static void success_that_names_another_node_leads_to_a_visit(void **state)
{
	struct alone *a = joiner_with("", (struct join_client){ 0 });
	const struct join_answer status = {
		.cluster = SOME_CLUSTER, .count = 1, .incarnations = { 2 }, .peers = { bytes_text("m1:1") }
	};

	(void)state;
	answer(a, "POST a", (struct join_answer){ .outcome = JOIN_TLS_FAILED });
	assert_non_null(strstr(alone_problem(a), "configured to join: a: the reason"));
	answer(a, "POST b", status);
	answer(a, "GET b", status);
	assert_int_equal(formation_state(a->replica), FORMATION_VISITING);
	assert_non_null(strstr(alone_problem(a), "another node named n1 responds"));
	assert_string_equal(asked, "POST a");
	alone_free(a);
}

static void founder_compares_until_all_agree(void **state)
{
	struct alone *a = joiner_with("", (struct join_client){ .bootstrap = true });

	(void)state;
	answer(a, "GET a", (struct join_answer){ .outcome = JOIN_NO_ANSWER });
	answer(a, "GET b", (struct join_answer){ .outcome = JOIN_NO_ANSWER });
	alone_write(a, 1, "key");
	alone_pass(a, 1000);
	assert_int_equal(formation_state(a->replica), FORMATION_MEMBER);
	alone_pass(a, 1);
	answer(a, "GET a", (struct join_answer){ .cluster = replica_cluster(a->replica) });
	answer(a, "GET b", (struct join_answer){ .cluster = SOME_CLUSTER });
	assert_non_null(strstr(alone_warnings(a), "the address b in [cluster] join"));
	answer(a, "GET b", (struct join_answer){ .cluster = replica_cluster(a->replica) });
	assert_string_equal(asked, "");
	alone_free(a);
}

static void member_without_a_leader_dials_what_it_is_told(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);
	const struct join_answer status = { .cluster = replica_cluster(a->replica),
		.peer = bytes_text("moved:1") };

	(void)state;
	begin(a, (struct join_client){ 0 });
	replica_on_lost(a->replica, 2, a->now);
	alone_pass(a, 5000);
	alone_pass(a, 5000);
	answer(a, "GET a", status);
	answer(a, "GET b", status);
	assert_non_null(strstr(a->peers, "moved:1"));
	assert_string_equal(asked, "GET a");
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(bootstrap_allows_a_cluster_only_after_the_last_address),
		cmocka_unit_test(node_that_has_seen_a_cluster_founds_none),
		cmocka_unit_test(node_that_is_barred_while_it_looks_asks_to_be_added),
		cmocka_unit_test(only_the_last_address_is_followed_by_a_pause),
		cmocka_unit_test(repair_ignores_bootstrap),
		cmocka_unit_test(success_that_names_another_node_leads_to_a_visit),
		cmocka_unit_test(founder_compares_until_all_agree),
		cmocka_unit_test(member_without_a_leader_dials_what_it_is_told),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
