/* What a node makes of peers that it refuses because their program is too old. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/common/replica_alone.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define OLD_CLUSTER 77

static void refuse_caller(struct alone *a, uint64_t incarnation, const char *id, uint64_t cluster)
{
	const struct peer_hello hello = { .cluster = cluster,
		.incarnation = incarnation,
		.id = bytes_text(id),
		.peer = bytes_text("there:1"),
		.build = bytes_text("0.12.0") };

	replica_on_too_old(a->replica, &hello, NULL, a->now);
}

static void d12_a_wiped_node_that_an_old_member_calls_founds_no_cluster(void **state)
{
	struct alone *a = alone_new("");

	(void)state;
	refuse_caller(a, 2, "n2", OLD_CLUSTER);
	alone_pass(a, 60000);
	alone_write(a, 1, "key");
	alone_read(a, 2, LEVEL_LINEARIZABLE, "key");
	alone_pass(a, 60000);
	assert_int_equal(replica_view(a->replica).cluster, 0);
	assert_int_equal(alone_answered(a, 1)->error, ERR_FOREIGN);
	assert_int_equal(alone_answered(a, 2)->error, ERR_FOREIGN);
	alone_free(a);
}

static void an_old_node_without_a_cluster_is_no_evidence(void **state)
{
	struct alone *a = alone_new("");

	(void)state;
	refuse_caller(a, 2, "n2", 0);
	alone_write(a, 1, "key");
	alone_pass(a, 3000);
	assert_int_not_equal(replica_view(a->replica).cluster, 0);
	alone_free(a);
}

static void the_status_names_members_until_they_are_upgraded_or_stopped(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);
	const uint64_t cluster = replica_view(a->replica).cluster;

	(void)state;
	refuse_caller(a, 9, "removed", cluster);
	assert_string_equal(alone_warnings(a), "");
	refuse_caller(a, 2, "n2", cluster);
	refuse_caller(a, 3, "n3", cluster);
	refuse_caller(a, 2, "n2", cluster);
	assert_string_equal(
	    alone_warnings(a), "member n2 runs 0.12.0, member n3 runs 0.12.0, and " PEER_TOO_OLD "\n");
	alone_hello(a, 2, cluster, false);
	assert_string_equal(alone_warnings(a), "member n3 runs 0.12.0, and " PEER_TOO_OLD "\n");
	alone_pass(a, 11000);
	assert_string_equal(alone_warnings(a), "");
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(d12_a_wiped_node_that_an_old_member_calls_founds_no_cluster),
		cmocka_unit_test(an_old_node_without_a_cluster_is_no_evidence),
		cmocka_unit_test(the_status_names_members_until_they_are_upgraded_or_stopped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
