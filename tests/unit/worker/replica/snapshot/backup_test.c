/* Backups, and the scan that there is one of: a replica whose client asks for one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "common/report/status.h"
#include "tests/common/mem_table.h"
#include "tests/common/mem_tables.h"
#include "tests/common/replica_alone.h"
#include "worker/kv/image/image.h"
#include "worker/replica/base/context.h"
#include "worker/replica/state/scan.h"

#define CLIENT 1
#define VALUE_BYTES ((size_t)100 * 1024)
#define PLENTY (16 * 1024 * 1024)

/* One node, with a state of so many keys of 100 KiB each. */
static struct alone *with_state(unsigned keys)
{
	struct alone *a = alone_new("");
	uint8_t *value = xcalloc(1, VALUE_BYTES);

	alone_write(a, 1000, "first");
	for (int i = 0; i < 40 && alone_answered(a, 1000) == NULL; i++)
		alone_pass(a, 100);
	assert_int_equal(alone_answered(a, 1000)->error, ERR_OK);
	for (unsigned i = 0; i < keys; i++) {
		char key[16];
		struct buf steps = { 0 }, txn = { 0 };
		struct kv_txn t = { 0 };

		snprintf(key, sizeof(key), "key%u", i);
		kv_put_step(&steps, bytes_text(key), bytes_of(value, VALUE_BYTES), (struct bytes){ 0 });
		t.steps = buf_bytes(&steps);
		kv_txn_put(&txn, &t);
		replica_request(a->replica, CLIENT,
		    &(struct ipc_request){ .id = 1001 + i,
			.kind = REQUEST_WRITE,
			.time_ms = 5000,
			.operation = buf_bytes(&txn) },
		    a->now);
		alone_pass(a, 0);
		assert_int_equal(alone_answered(a, 1001 + i)->error, ERR_OK);
		buf_free(&steps);
		buf_free(&txn);
	}
	free(value);
	return a;
}

static void ask(struct alone *a, uint64_t id)
{
	replica_request(a->replica, CLIENT,
	    &(struct ipc_request){ .id = id, .kind = REQUEST_BACKUP, .time_ms = 5000 }, a->now);
	alone_pass(a, 0);
}

static void credit(struct alone *a, uint64_t id, uint32_t bytes)
{
	replica_credit(a->replica, CLIENT, id, bytes);
	alone_pass(a, 0);
}

static void expect_refused(struct alone *a, uint64_t id, enum err e)
{
	ask(a, id);
	assert_non_null(alone_answered(a, id));
	assert_int_equal(alone_answered(a, id)->error, e);
	assert_int_not_equal(a->stream_id, id);
}

/* The image that came loads, and is the state as of `index`. */
static void expect_image(const struct alone *a, uint64_t index, size_t records)
{
	struct table *t = mem_table_new();
	struct image_load *l = image_load_begin(t, FEATURE_LEVEL_MOST);
	struct image_head head;

	assert_true(a->stream_over);
	assert_int_equal(a->stream_error, ERR_OK);
	assert_int_equal(image_load_frames(l, buf_bytes(&a->stream)), ERR_OK);
	assert_int_equal(image_load_end(l), ERR_OK);
	assert_true(image_load_head(l, &head));
	assert_int_equal(head.index, index);
	assert_int_equal(head.cluster, a->replica->identity.cluster);
	/* The members and what the image leaves behind of itself are records too. */
	assert_true(mem_table_count(t) >= records);
	image_load_free(l);
	mem_table_free(t);
}

/* Nothing is left of a scan, not on the lanes either. */
static void expect_no_scan(const struct alone *a)
{
	assert_int_equal(mem_tables_beside(a->tables), 0);
	assert_int_equal(replica_view(a->replica).requests, 0);
}

static void a_single_node_has_a_backup_before_its_first_write(void **state)
{
	struct alone *a = alone_new("");

	(void)state;
	ask(a, 1);
	alone_pass(a, 1000);
	assert_int_equal(a->stream.size, 0);
	alone_pass(a, 500);
	credit(a, 1, PLENTY);
	expect_image(a, 0, 0);
	assert_int_equal(replica_cluster(a->replica), 0);
	expect_no_scan(a);
	alone_free(a);
}

static void a_backup_is_the_state_as_of_its_revision(void **state)
{
	struct alone *a = with_state(5);
	uint64_t index = replica_view(a->replica).applied;
	struct status_node node;
	struct reader r;

	(void)state;
	ask(a, 1);
	assert_int_equal(a->stream_id, 1);
	r = reader_of(blob_bytes(alone_answered(a, 1)->result));
	assert_true(status_node_get(&r, &node));
	assert_int_equal(node.cluster, a->replica->identity.cluster);
	assert_int_equal(replica_view(a->replica).requests, 1);
	/* What is written from now on is not in it. */
	alone_write(a, 2, "later");
	alone_write(a, 3, "key1");
	assert_true(replica_view(a->replica).applied > index);
	credit(a, 1, PLENTY);
	expect_image(a, index, 6);
	expect_no_scan(a);
	alone_free(a);
}

static void nothing_is_read_without_credit(void **state)
{
	struct alone *a = with_state(20);

	(void)state;
	ask(a, 1);
	alone_pass(a, 1000);
	assert_int_equal(a->stream.size, 0);
	assert_false(a->stream_over);
	/* A slice that was begun comes whole, and is owed for. */
	credit(a, 1, 1);
	assert_in_range(a->stream.size, 1, SCAN_SLICE_BYTES + VALUE_BYTES + 1024);
	alone_pass(a, 1000);
	credit(a, 1, (uint32_t)a->stream.size - 1);
	assert_in_range(a->stream.size, 1, SCAN_SLICE_BYTES + VALUE_BYTES + 1024);
	/* Others' credit is none. */
	replica_credit(a->replica, CLIENT, 2, PLENTY);
	replica_credit(a->replica, CLIENT + 1, 1, PLENTY);
	alone_pass(a, 0);
	assert_in_range(a->stream.size, 1, SCAN_SLICE_BYTES + VALUE_BYTES + 1024);
	credit(a, 1, PLENTY);
	expect_image(a, replica_view(a->replica).applied, 21);
	alone_free(a);
}

static void there_is_one_at_a_time(void **state)
{
	struct alone *a = with_state(1);

	(void)state;
	ask(a, 1);
	expect_refused(a, 2, ERR_BUSY);
	credit(a, 1, PLENTY);
	assert_true(a->stream_over);
	ask(a, 3);
	assert_int_equal(a->stream_id, 3);
	alone_free(a);
}

static void who_goes_ends_it(void **state)
{
	struct alone *a = with_state(5);

	(void)state;
	ask(a, 1);
	credit(a, 1, 1);
	replica_cancel(a->replica, CLIENT + 1, 1);
	replica_cancel(a->replica, CLIENT, 2);
	assert_int_equal(mem_tables_beside(a->tables), 1);
	replica_cancel(a->replica, CLIENT, 1);
	alone_pass(a, 0);
	assert_false(a->stream_over);
	expect_no_scan(a);
	ask(a, 2);
	replica_forget(a->replica, CLIENT + 1);
	assert_int_equal(mem_tables_beside(a->tables), 1);
	replica_forget(a->replica, CLIENT);
	alone_pass(a, 0);
	expect_no_scan(a);
	/* What comes for it late finds nobody. */
	credit(a, 2, PLENTY);
	assert_int_equal(a->stream.size, 0);
	alone_free(a);
}

/* What the lane still has to do for the first one must not come to the second. */
static void one_that_ended_leaves_nothing_to_the_next(void **state)
{
	struct alone *a = with_state(5);
	uint64_t index;

	(void)state;
	a->state_waits = true;
	ask(a, 1);
	credit(a, 1, PLENTY);
	replica_cancel(a->replica, CLIENT, 1);
	alone_write(a, 2, "between");
	ask(a, 3);
	credit(a, 3, PLENTY);
	index = replica_view(a->replica).commit;
	a->state_waits = false;
	alone_pass(a, 0);
	assert_int_equal(a->stream_id, 3);
	expect_image(a, index, 7);
	expect_no_scan(a);
	alone_free(a);
}

static void a_state_that_is_replaced_breaks_it_off(void **state)
{
	struct alone *a = with_state(5);

	(void)state;
	ask(a, 1);
	credit(a, 1, 1);
	scan_break(a->replica, "the state was replaced");
	alone_pass(a, 0);
	assert_true(a->stream_over);
	assert_int_equal(a->stream_error, ERR_BUSY);
	expect_no_scan(a);
	alone_free(a);
}

/* The node goes on, and so does the next backup. */
static void expect_next(struct alone *a)
{
	expect_no_scan(a);
	alone_write(a, 200, "later");
	assert_int_equal(alone_answered(a, 200)->error, ERR_OK);
	ask(a, 201);
	credit(a, 201, PLENTY);
	expect_image(a, replica_view(a->replica).applied, 3);
}

static void without_a_place_for_what_changes_there_is_none(void **state)
{
	static const enum err errors[] = { ERR_NO_SPACE, ERR_IO };

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct alone *a = with_state(1);

		mem_tables_set_error(a->tables, errors[i]);
		ask(a, 1);
		assert_int_equal(alone_answered(a, 1)->error, ERR_BUSY);
		mem_tables_set_error(a->tables, ERR_OK);
		expect_next(a);
		alone_free(a);
	}
}

static void a_backup_that_cannot_begin_is_refused_in_time(void **state)
{
	struct alone *a = with_state(1);

	(void)state;
	a->state_waits = true;
	ask(a, 1);
	assert_null(alone_answered(a, 1));
	alone_pass(a, 5000);
	assert_non_null(alone_answered(a, 1));
	assert_int_equal(alone_answered(a, 1)->error, ERR_TIMEOUT);
	a->state_waits = false;
	expect_next(a);
	alone_free(a);
}

static void a_change_that_cannot_be_put_aside_ends_it_alone(void **state)
{
	struct alone *a = with_state(5);

	(void)state;
	ask(a, 1);
	mem_table_fail_puts(mem_tables_last_beside(a->tables));
	alone_write(a, 2, "key4");
	assert_int_equal(alone_answered(a, 2)->error, ERR_OK);
	credit(a, 1, PLENTY);
	assert_true(a->stream_over);
	assert_int_equal(a->stream_error, ERR_BUSY);
	expect_next(a);
	alone_free(a);
}

static void a_node_without_a_state_has_none(void **state)
{
	struct alone *a = alone_new("n1=n1:1, n2=n2:1");

	(void)state;
	expect_refused(a, 1, ERR_CONFLICT);
	alone_free(a);
	a = with_state(0);
	formation_move(a->replica, FORMATION_REMOVED, xstrdup("this node was removed"));
	expect_refused(a, 2, ERR_FOREIGN);
	alone_free(a);
	a = with_state(0);
	a->replica->quarantined = xstrdup("this node is quarantined");
	expect_refused(a, 3, ERR_QUARANTINED);
	alone_free(a);
}

static void backup_goes_on_in_a_rebuilt_state(void **state)
{
	struct alone *a = with_state(20);
	uint64_t index;

	(void)state;
	/* The first attempt fails, so the second one comes in the middle of the backup. */
	mem_table_uncount(mem_tables_in_force(a->tables), 0);
	mem_tables_set_error(a->tables, ERR_NO_SPACE);
	alone_kill(a);
	mem_tables_set_error(a->tables, ERR_OK);
	alone_pass(a, 2000);
	index = replica_view(a->replica).applied;
	ask(a, 1);
	credit(a, 1, VALUE_BYTES);
	alone_write(a, 2, "key8");
	assert_int_equal(mem_tables_adopted(a->tables), 0);
	alone_pass(a, 3000);
	assert_int_equal(mem_tables_adopted(a->tables), 1);
	assert_false(a->stream_over);
	alone_write(a, 3, "key9");
	credit(a, 1, PLENTY);
	expect_image(a, index, 20);
	expect_no_scan(a);
	alone_free(a);
}

#define MEMBERS "n1=n1:1, n2=n2:1, n3=n3:1"
#define LEADER 2

static void ask_at_level(struct alone *a, uint64_t id, enum read_level level)
{
	replica_request(a->replica, CLIENT,
	    &(struct ipc_request){
		.id = id, .kind = REQUEST_BACKUP, .level = (uint8_t)level, .time_ms = 400 },
	    a->now);
	alone_pass(a, 0);
}

/* The leader answers a question, with an index that is this far ahead of the node's log. */
static void give_index(struct alone *a, uint64_t question, uint64_t ahead)
{
	alone_raft(a,
	    &(struct raft_message){ .type = RAFT_READ_ANSWER,
		.from = LEADER,
		.term = 2,
		.read_answer = { a->replica->identity.start, question, alone_view(a).last.index + ahead } });
	alone_pass(a, 0);
}

static void a_follower_catches_up_before_its_backup(void **state)
{
	struct alone *a = alone_follower_of(MEMBERS, LEADER);

	(void)state;
	ask_at_level(a, 1, LEVEL_STALE);
	give_index(a, alone_asked(a), 2);
	assert_null(alone_answered(a, 1));
	alone_append(a, LEADER, 2, alone_view(a).last, 2);
	alone_pass(a, 0);
	assert_int_equal(alone_answered(a, 1)->error, ERR_OK);
	assert_false(alone_answered(a, 1)->stale);
	credit(a, 1, PLENTY);
	expect_image(a, alone_view(a).last.index, 0);
	alone_free(a);
}

static void a_lagging_follower_says_how_much_it_lacks(void **state)
{
	struct alone *a = alone_follower_of(MEMBERS, LEADER);

	(void)state;
	alone_append(a, LEADER, 2, alone_view(a).last, 1);
	ask_at_level(a, 1, LEVEL_LINEARIZABLE);
	give_index(a, alone_asked(a), 50);
	alone_pass(a, 400);
	assert_int_equal(alone_answered(a, 1)->error, ERR_TIMEOUT);
	alone_append(a, LEADER, 2, alone_view(a).last, 1);
	ask_at_level(a, 2, LEVEL_STALE);
	give_index(a, alone_asked(a), 49);
	alone_pass(a, 200);
	assert_true(alone_answered(a, 2)->stale);
	assert_int_equal(alone_answered(a, 2)->lag, 49);
	alone_free(a);
}

static void a_cut_off_follower_says_since_when(void **state)
{
	struct alone *a = alone_follower_of(MEMBERS, LEADER);
	uint64_t earlier;

	(void)state;
	alone_append(a, LEADER, 2, alone_view(a).last, 1);
	alone_read(a, 1, LEVEL_LINEARIZABLE, "key");
	alone_pass(a, 0);
	earlier = alone_asked(a);
	ask_at_level(a, 2, LEVEL_STALE);
	give_index(a, earlier, 0);
	alone_pass(a, 200);
	assert_true(alone_answered(a, 2)->stale);
	assert_int_equal(alone_answered(a, 2)->age_ms, 200);
	assert_int_equal(alone_answered(a, 2)->lag, 0);
	credit(a, 2, PLENTY);
	expect_image(a, alone_view(a).last.index, 0);
	ask_at_level(a, 3, LEVEL_LINEARIZABLE);
	alone_pass(a, 400);
	assert_int_equal(alone_answered(a, 3)->error, ERR_NO_LEADER);
	alone_free(a);
}

static void only_the_named_cluster_gives_one(void **state)
{
	struct alone *a = with_state(0);
	uint64_t own = replica_cluster(a->replica);

	(void)state;
	for (uint64_t other = 0; other < 2; other++) {
		struct ipc_request q = {
			.id = 1 + other, .kind = REQUEST_BACKUP, .time_ms = 5000, .cluster = own ^ other
		};

		replica_request(a->replica, CLIENT, &q, a->now);
		alone_pass(a, 0);
		assert_int_equal(alone_answered(a, q.id)->error, other ? ERR_OTHER_CLUSTER : ERR_OK);
	}
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(backup_goes_on_in_a_rebuilt_state),
		cmocka_unit_test(a_single_node_has_a_backup_before_its_first_write),
		cmocka_unit_test(a_backup_is_the_state_as_of_its_revision),
		cmocka_unit_test(nothing_is_read_without_credit),
		cmocka_unit_test(there_is_one_at_a_time),
		cmocka_unit_test(who_goes_ends_it),
		cmocka_unit_test(one_that_ended_leaves_nothing_to_the_next),
		cmocka_unit_test(a_state_that_is_replaced_breaks_it_off),
		cmocka_unit_test(without_a_place_for_what_changes_there_is_none),
		cmocka_unit_test(a_backup_that_cannot_begin_is_refused_in_time),
		cmocka_unit_test(a_change_that_cannot_be_put_aside_ends_it_alone),
		cmocka_unit_test(a_node_without_a_state_has_none),
		cmocka_unit_test(a_follower_catches_up_before_its_backup),
		cmocka_unit_test(a_lagging_follower_says_how_much_it_lacks),
		cmocka_unit_test(a_cut_off_follower_says_since_when),
		cmocka_unit_test(only_the_named_cluster_gives_one),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("backup", tests, NULL, NULL);
}
