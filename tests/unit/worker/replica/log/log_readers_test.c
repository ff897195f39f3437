/* Readers of the committed log: what they receive, and how far they hold compaction back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "tests/unit/kept_log.h"
#include "worker/replica/base/space.h"
#include "worker/replica/log/compaction.h"
#include "worker/replica/log/log_files.h"
#include "worker/replica/log/readers.h"
#include "worker/replica/requests/writes/throttle.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define VALUE_BYTES 4000
#define WRITES_IN_SEGMENT (WAL_SEGMENT_LEAST / VALUE_BYTES)
#define IMAGE_SEGMENTS 12

struct counting_reader {
	struct log_reader reader;
	uint64_t next;
	unsigned calls, drops;
};

static void count_entries(
    struct replica *r, struct log_reader *reader, const struct entry *entries, size_t count)
{
	struct counting_reader *c = (struct counting_reader *)reader;

	(void)r;
	c->calls++;
	assert_true(count > 0);
	for (size_t i = 0; i < count; i++)
		assert_int_equal(entries[i].pos.index, c->next++);
	assert_int_equal(reader->next, c->next);
}

static void count_drop(struct replica *r, struct log_reader *reader)
{
	(void)r;
	((struct counting_reader *)reader)->drops++;
}

static bool open_at(struct alone *a, struct counting_reader *c, uint64_t next)
{
	*c = (struct counting_reader){ .reader = { .receive = count_entries, .dropped = count_drop },
		.next = next };
	return log_reader_open(a->replica, &c->reader, next);
}

static void read_once(struct alone *a, struct counting_reader *c, size_t bytes)
{
	log_reader_want(&c->reader, bytes);
	alone_pass(a, 0);
}

/* A single node whose log has the smallest budget, four segments. */
static struct alone *begin_small(void)
{
	struct alone *a = alone_new("");

	kept_forget();
	alone_write(a, 1, "first");
	alone_pass(a, 2000);
	a->log_budget = 1;
	a->image_budget = IMAGE_SEGMENTS * WAL_SEGMENT_LEAST;
	alone_kill(a);
	alone_pass(a, 2000);
	alone_forget_answers(a);
	return a;
}

static void write_unthrottled(struct alone *a, size_t count)
{
	static uint64_t id = 1000;

	for (size_t i = 0; i < count; i++) {
		alone_write_bytes(a, ++id, "key", VALUE_BYTES);
		alone_pass(a, 1);
		assert_non_null(alone_answered(a, id));
		assert_int_equal(alone_answered(a, id)->error, ERR_OK);
		assert_false(throttle_is_on(a->replica));
		alone_forget_answers(a);
	}
}

static void a_reader_receives_entries_only_when_it_asks(void **state)
{
	struct alone *a = begin_small();
	struct counting_reader c;

	(void)state;
	assert_true(open_at(a, &c, 1));
	write_unthrottled(a, 5);
	assert_int_equal(c.calls, 0);
	read_once(a, &c, 1);
	alone_pass(a, 100);
	assert_int_equal(c.next, 2);
	read_once(a, &c, SIZE_MAX);
	assert_int_equal(c.next, alone_view(a).commit + 1);
	/* At the end of the log it waits for the next entry. */
	read_once(a, &c, SIZE_MAX);
	assert_int_equal(c.calls, 2);
	write_unthrottled(a, 1);
	assert_int_equal(c.calls, 3);
	assert_int_equal(c.next, alone_view(a).commit + 1);
	alone_free(a);
}

static void a_reader_receives_no_entry_before_its_commit(void **state)
{
	struct alone *a = alone_leader_of(LIST);
	struct counting_reader c;

	(void)state;
	alone_write(a, 1, "key");
	alone_pass(a, 0);
	assert_true(alone_view(a).durable > alone_view(a).commit);
	assert_true(open_at(a, &c, 1));
	read_once(a, &c, SIZE_MAX);
	assert_int_equal(c.next, alone_view(a).commit + 1);
	read_once(a, &c, SIZE_MAX);
	assert_int_equal(c.calls, 1);
	alone_accept(a, 2);
	alone_pass(a, 0);
	assert_int_equal(c.next, alone_view(a).last.index + 1);
	alone_free(a);
}

static void the_slowest_reader_holds_the_log_until_it_has_read_it(void **state)
{
	struct alone *a = begin_small();
	struct counting_reader slow, fast;

	(void)state;
	assert_true(open_at(a, &slow, 1));
	assert_true(open_at(a, &fast, 1));
	for (int i = 0; i < 10 * WRITES_IN_SEGMENT; i++) {
		write_unthrottled(a, 1);
		read_once(a, &fast, SIZE_MAX);
	}
	alone_pass(a, 20000);
	assert_int_equal(alone_view(a).first, 1);
	assert_true(log_disk_bytes(a->replica) > 2 * compaction_budget(a->replica));
	read_once(a, &slow, SIZE_MAX);
	alone_pass(a, 100);
	assert_int_equal(slow.next, alone_view(a).commit + 1);
	assert_int_equal(slow.drops + fast.drops, 0);
	assert_true(log_disk_bytes(a->replica) <= compaction_budget(a->replica));
	alone_free(a);
}

static void a_stalled_reader_is_dropped_before_writes_are_throttled(void **state)
{
	struct alone *a = begin_small();
	struct counting_reader stalled, fast;

	(void)state;
	assert_true(open_at(a, &stalled, 1));
	assert_true(open_at(a, &fast, 1));
	for (int i = 0; i < 2 * IMAGE_SEGMENTS * WRITES_IN_SEGMENT; i++) {
		write_unthrottled(a, 1);
		read_once(a, &fast, SIZE_MAX);
	}
	assert_int_equal(stalled.drops, 1);
	assert_int_equal(fast.drops, 0);
	assert_true(log_disk_bytes(a->replica) <= compaction_budget(a->replica) + WAL_SEGMENT_LEAST);
	assert_false(open_at(a, &stalled, alone_view(a).first - 1));
	assert_true(open_at(a, &stalled, alone_view(a).first));
	read_once(a, &stalled, SIZE_MAX);
	assert_int_equal(stalled.next, alone_view(a).commit + 1);
	alone_free(a);
}

static void a_closed_reader_gets_nothing_of_a_read_under_way(void **state)
{
	struct alone *a = begin_small();
	struct counting_reader c;

	(void)state;
	assert_true(open_at(a, &c, 1));
	a->log_waits = true;
	read_once(a, &c, SIZE_MAX);
	assert_non_null(c.reader.read);
	log_reader_close(&c.reader);
	a->log_waits = false;
	write_unthrottled(a, 8 * WRITES_IN_SEGMENT);
	assert_int_equal(c.calls + c.drops, 0);
	assert_true(alone_view(a).first > 1);
	alone_free(a);
}

static void a_demanded_compaction_waits_for_a_reader(void **state)
{
	struct alone *a = begin_small();
	struct counting_reader c;

	(void)state;
	assert_true(open_at(a, &c, 1));
	write_unthrottled(a, WRITES_IN_SEGMENT + 2);
	compaction_demand(a->replica, alone_view(a).commit);
	for (int i = 0; i < 30; i++)
		alone_pass(a, 1000);
	assert_true(compaction_is_demanded(a->replica));
	assert_int_equal(alone_view(a).first, 1);
	read_once(a, &c, SIZE_MAX);
	alone_pass(a, 100);
	assert_false(compaction_is_demanded(a->replica));
	assert_true(alone_view(a).first > 1);
	alone_free(a);
}

static void a_reader_gives_way_when_deletes_lack_the_space(void **state)
{
	struct space_marks marks = space_marks(WAL_SEGMENT_LEAST);
	struct alone *a = alone_new_on("", 16 * marks.ballast);
	struct counting_reader c;

	(void)state;
	alone_write(a, 1, "first");
	alone_pass(a, 2000);
	assert_true(open_at(a, &c, 1));
	write_unthrottled(a, 3 * WRITES_IN_SEGMENT);
	for (int i = 0; i < 30; i++)
		alone_pass(a, 1000);
	assert_int_equal(c.drops, 0);
	fake_disk_set_free(a->disk, 0);
	for (int i = 0; i < 30 && c.drops == 0; i++)
		alone_pass(a, 1000);
	assert_int_equal(c.drops, 1);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_reader_receives_entries_only_when_it_asks),
		cmocka_unit_test(a_reader_receives_no_entry_before_its_commit),
		cmocka_unit_test(the_slowest_reader_holds_the_log_until_it_has_read_it),
		cmocka_unit_test(a_stalled_reader_is_dropped_before_writes_are_throttled),
		cmocka_unit_test(a_closed_reader_gets_nothing_of_a_read_under_way),
		cmocka_unit_test(a_demanded_compaction_waits_for_a_reader),
		cmocka_unit_test(a_reader_gives_way_when_deletes_lack_the_space),
	};

	return cmocka_run_group_tests_name("log_readers", tests, NULL, NULL);
}
