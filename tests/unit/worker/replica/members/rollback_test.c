/*
 * A member whose disk was set back to an earlier copy: what a leader concludes from its hello, and what the member does
 * when it is told.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sysexits.h>

#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "worker/replica/datadir/repair_note.h"

#define NO_CLUSTER UINT64_MAX /* as an index: the copy is from before the cluster was formed */
#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"

/* n2 has acknowledged everything, in its first life, and one write more, which this leader's own disk does not have yet. */
static struct alone *leader_that_waits_for_its_disk(void)
{
	struct alone *a = alone_new(LIST);

	alone_form(a);
	alone_elect(a);
	alone_accept(a, 2);
	alone_accept(a, 3);
	a->log_waits = true;
	alone_write(a, 1, "key");
	alone_accept(a, 2);
	alone_clear(a);
	return a;
}

static struct peer_hello hello_of_n2(struct alone *a, uint64_t boot, struct raft_pos opened_at)
{
	return (struct peer_hello){
		.version_least = PEER_VERSION_LEAST,
		.version_most = PEER_VERSION_MOST,
		.cluster = opened_at.index == NO_CLUSTER ? 0 : replica_view(a->replica).cluster,
		.incarnation = 2,
		.start = 1 + boot,
		.boot = boot,
		.id = bytes_text("n2"),
		.peer = bytes_text("n2:1"),
		.http = bytes_text("http://there"),
		.opened_term = opened_at.term,
		.opened_index = opened_at.index == NO_CLUSTER ? 0 : opened_at.index,
	};
}

/* Another life of n2, the first of which had the boot 0, opened its log at this position. Has it forgotten anything? */
static bool comes_back(struct alone *a, struct raft_pos opened_at, struct peer_hello *reply)
{
	struct peer_hello hello = hello_of_n2(a, 1, opened_at);

	*reply = (struct peer_hello){ 0 };
	if (replica_has_forgotten(a->replica, &hello, reply))
		return true;
	replica_on_hello(a->replica, &hello, NULL, a->now);
	alone_pass(a, 0);
	assert_int_equal(reply->forgot_term, 0);
	return false;
}

static bool is_written(struct alone *a)
{
	a->log_waits = false;
	alone_pass(a, 0);
	return alone_answered(a, 1) != NULL && alone_answered(a, 1)->error == ERR_OK;
}

static struct raft_pos acknowledged(void)
{
	struct alone *a = leader_that_waits_for_its_disk();
	struct raft_pos pos = alone_view(a).last;

	alone_free(a);
	return pos;
}

static void expect_forgotten(struct raft_pos opened_at)
{
	struct alone *a = leader_that_waits_for_its_disk();
	struct raft_pos all = alone_view(a).last;
	struct peer_hello reply;

	assert_true(comes_back(a, opened_at, &reply));
	assert_true(reply.forgot_term == all.term && reply.forgot_index == all.index);
	assert_int_equal(reply.forgot_boot, 0);
	assert_false(is_written(a));
	alone_accept(a, 3);
	assert_true(is_written(a));
	alone_free(a);
}

static void d13_disk_that_was_set_back_does_not_count(void **state)
{
	struct raft_pos all = acknowledged();

	(void)state;
	expect_forgotten((struct raft_pos){ all.term, all.index - 1 });
	/* A longer log of an earlier term does not make up for it. */
	expect_forgotten((struct raft_pos){ all.term - 1, all.index + 5 });
	expect_forgotten((struct raft_pos){ 0, NO_CLUSTER });
}

static void expect_kept(struct raft_pos opened_at)
{
	struct alone *a = leader_that_waits_for_its_disk();
	struct peer_hello reply;

	assert_false(comes_back(a, opened_at, &reply));
	assert_true(is_written(a));
	alone_free(a);
}

static void restart_with_all_that_was_acknowledged_counts(void **state)
{
	struct raft_pos all = acknowledged();

	(void)state;
	expect_kept(all);
	expect_kept((struct raft_pos){ all.term, all.index + 5 });
}

/* The life that has acknowledged more since says hello once more: what it started with proves nothing. */
static void reconnected_member_counts(void **state)
{
	struct raft_pos all = acknowledged();
	struct alone *a = leader_that_waits_for_its_disk();
	struct peer_hello reply;

	(void)state;
	assert_false(comes_back(a, all, &reply));
	alone_write(a, 2, "more");
	alone_accept(a, 2);
	assert_false(comes_back(a, all, &reply));
	assert_true(is_written(a));
	assert_int_equal(alone_answered(a, 2)->error, ERR_OK);
	alone_free(a);
}

/* A leader of another term may have had it overwritten. */
static void what_was_acknowledged_in_an_earlier_term_proves_nothing(void **state)
{
	struct alone *a = leader_that_waits_for_its_disk();
	struct raft_message m = { .type = RAFT_HEARTBEAT, .from = 3, .term = alone_view(a).term + 1 };
	struct peer_hello reply;

	(void)state;
	a->log_waits = false;
	alone_raft(a, &m);
	assert_int_equal(alone_view(a).role, RAFT_FOLLOWER);
	assert_false(comes_back(a, (struct raft_pos){ 1, 1 }, &reply));
	alone_pass(a, 2000);
	alone_elect(a);
	assert_false(comes_back(a, (struct raft_pos){ 1, 1 }, &reply));
	alone_free(a);
}

/* ---- the member ---- */

static struct alone *second_life(void)
{
	struct alone *a = alone_follower_of(LIST, 2);

	a->repairs = a->may_die = true;
	alone_kill(a);
	return a;
}

static void tell(struct alone *a, struct raft_pos accepted, bool dialed)
{
	struct peer_hello hello = hello_of_n2(a, 0, (struct raft_pos){ 1, 1 });
	struct bytes address = bytes_text("n2:1");

	hello.cluster = hello.cluster != 0 ? hello.cluster : 1;
	hello.forgot_boot = 77;
	hello.forgot_term = accepted.term;
	hello.forgot_index = accepted.index;
	replica_on_hello(a->replica, &hello, dialed ? &address : NULL, a->now);
}

static void d13_member_whose_disk_was_set_back_is_repaired(void **state)
{
	struct alone *a = second_life();
	struct raft_view v = alone_view(a);
	struct repair_note n;

	(void)state;
	tell(a, (struct raft_pos){ v.term, v.last.index + 1 }, true);
	assert_true(a->died);
	assert_int_equal(a->status, EX_SOFTWARE);
	assert_int_equal(repair_note_read(&n, fake_disk_of(a->disk)), ERR_OK);
	assert_true(n.stage == REPAIR_FOUND && n.part == PART_LOG);
	repair_note_free(&n);
	alone_free(a);
}

static void d13_copy_from_before_the_cluster_was_formed_ends(void **state)
{
	struct alone *a = alone_new(LIST);

	(void)state;
	a->repairs = a->may_die = true;
	tell(a, (struct raft_pos){ 0, 0 }, true);
	assert_false(a->died);
	tell(a, (struct raft_pos){ 2, 5 }, true);
	assert_true(a->died);
	assert_int_equal(a->status, EX_IOERR);
	alone_free(a);
}

static void member_that_has_what_it_acknowledged_goes_on(void **state)
{
	struct alone *a = second_life();
	struct raft_view v = alone_view(a);

	(void)state;
	tell(a, (struct raft_pos){ 0, 0 }, true);
	tell(a, (struct raft_pos){ v.term, v.last.index }, true);
	/* Whoever dials this node may be anybody. */
	tell(a, (struct raft_pos){ v.term, v.last.index + 1 }, false);
	assert_false(a->died);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(d13_disk_that_was_set_back_does_not_count),
		cmocka_unit_test(restart_with_all_that_was_acknowledged_counts),
		cmocka_unit_test(reconnected_member_counts),
		cmocka_unit_test(what_was_acknowledged_in_an_earlier_term_proves_nothing),
		cmocka_unit_test(d13_member_whose_disk_was_set_back_is_repaired),
		cmocka_unit_test(d13_copy_from_before_the_cluster_was_formed_ends),
		cmocka_unit_test(member_that_has_what_it_acknowledged_goes_on),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
