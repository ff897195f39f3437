/* Two clusters by accident: what a node says of another cluster's nodes that it meets where it expects its own. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/members/other_clusters.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define OTHER_CLUSTER 77

static void meet_stranger(struct alone *a, const char *id, const char *dialed)
{
	struct bytes address = bytes_text(dialed != NULL ? dialed : "");
	struct peer_hello hello = { .version_least = PEER_VERSION_LEAST,
		.version_most = PEER_VERSION_MOST,
		.cluster = OTHER_CLUSTER,
		.incarnation = 9,
		.start = 1,
		.id = bytes_text(id),
		.peer = bytes_text("there:1") };

	replica_on_other_cluster(a->replica, &hello, dialed != NULL ? &address : NULL, a->now);
}

/* Its data was lost, and it was started alone: the others find another cluster at its address. */
static void member_of_another_cluster_is_warned_of(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	/* Who was dialed to be added is nobody's business any more. */
	meet_stranger(a, "n4", "n4:1");
	assert_string_equal(alone_warnings(a), "");
	meet_stranger(a, "n3", "n3:1");
	assert_non_null(strstr(alone_warnings(a), "the node at n3:1, where this cluster, "));
	assert_non_null(
	    strstr(alone_warnings(a), "its member n3, belongs to another cluster, 000000000000004d"));
	/* It was wiped and joined again. */
	alone_pass(a, 31000);
	assert_string_equal(alone_warnings(a), "");
	alone_free(a);
}

/* Every second, and that is no mistaken POST /v1/members. */
static void caller_that_takes_this_node_for_a_member_is_warned_of(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	meet_stranger(a, "n5", NULL);
	alone_pass(a, 2000);
	meet_stranger(a, "n5", NULL);
	assert_string_equal(alone_warnings(a), "");
	alone_pass(a, 2000);
	meet_stranger(a, "n6", NULL);
	alone_pass(a, 2000);
	meet_stranger(a, "n5", NULL);
	assert_non_null(strstr(alone_warnings(a), "the node n5 at there:1 treats this node as a member"));
	assert_null(strstr(alone_warnings(a), "n6"));
	alone_free(a);
}

/* The address is asked again once a minute. */
static void warning_about_join_stays_until_it_is_no_longer_true(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	for (int i = 0; i < 5; i++) {
		other_clusters_found(a->replica, "[cluster] join", "10.0.0.1:8080", OTHER_CLUSTER, 0);
		alone_pass(a, 60000);
		assert_non_null(strstr(alone_warnings(a), "the address 10.0.0.1:8080 in [cluster] join"));
	}
	assert_string_equal(alone_problem(a), "");
	alone_pass(a, 121000);
	assert_string_equal(alone_warnings(a), "");
	alone_free(a);
}

/* The first node has lost its disk. The advice for an address in join would empty the nodes that have the data, and outlast the cure. */
static void lost_member_at_an_address_of_join_is_warned_of_once(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	other_clusters_found(a->replica, "[cluster] join", "n3:2", OTHER_CLUSTER, 0);
	meet_stranger(a, "n3", "n3:1");
	other_clusters_found(a->replica, "[cluster] join", "n3:2", OTHER_CLUSTER, 0);
	assert_non_null(strstr(alone_warnings(a), "its member n3"));
	assert_null(strstr(alone_warnings(a), "[cluster] join"));
	alone_pass(a, 31000);
	assert_string_equal(alone_warnings(a), "");
	alone_free(a);
}

/* Three nodes were started with --bootstrap. */
static void every_other_cluster_is_warned_of(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	other_clusters_found(a->replica, "[cluster] join", "10.0.0.1:8080", OTHER_CLUSTER, 0);
	other_clusters_found(a->replica, "[cluster] join", "10.0.0.2:8080", OTHER_CLUSTER + 1, 0);
	assert_non_null(strstr(alone_warnings(a), "the address 10.0.0.1:8080 in [cluster] join"));
	assert_non_null(strstr(alone_warnings(a), "the address 10.0.0.2:8080 in [cluster] join"));
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(member_of_another_cluster_is_warned_of),
		cmocka_unit_test(caller_that_takes_this_node_for_a_member_is_warned_of),
		cmocka_unit_test(warning_about_join_stays_until_it_is_no_longer_true),
		cmocka_unit_test(lost_member_at_an_address_of_join_is_warned_of_once),
		cmocka_unit_test(every_other_cluster_is_warned_of),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("strangers", tests, NULL, NULL);
}
