/* The table that removes the rows of large deletes in steps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/random.h"
#include "common/wire.h"
#include "tests/common/mem_table.h"
#include "worker/kv/format/limits.h"
#include "worker/kv/table/removals.h"

#define KEYS 200 /* of one byte each */

static const struct bytes unbounded = { NULL, 0 };
static struct table *below, *plain, *front;
static struct removals *removals;
static struct table_ops counted_ops;
static const struct table_ops *real_ops;
static bool (*real_visit)(void *arg, struct bytes key, struct bytes record);
static unsigned rows_read;

static bool count_row(void *arg, struct bytes key, struct bytes record)
{
	rows_read++;
	return real_visit(arg, key, record);
}

static enum err scan_counted(struct table *t, enum kv_table table, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	real_visit = visit;
	return real_ops->scan(t, table, from, count_row, arg);
}

static int begin_tables(void **state)
{
	(void)state;
	rows_read = 0;
	below = mem_table_new();
	plain = mem_table_new();
	real_ops = below->ops;
	counted_ops = *real_ops;
	counted_ops.scan = scan_counted;
	below->ops = &counted_ops;
	removals = removals_new(below);
	front = removals_table(removals);
	return 0;
}

static int end_tables(void **state)
{
	(void)state;
	removals_free(removals);
	mem_table_free(below);
	mem_table_free(plain);
	return 0;
}

static bool dump_row(void *arg, struct bytes key, struct bytes record)
{
	wire_put_bytes(arg, key);
	wire_put_bytes(arg, record);
	return true;
}

/* Reads in all ways, between two keys that the dice choose. */
static void dump_reads(struct table *t, struct random dice, struct buf *out)
{
	uint8_t bounds[] = { (uint8_t)random_below(&dice, KEYS), (uint8_t)random_below(&dice, KEYS) };
	struct bytes from = bytes_of(&bounds[0], 1), to = bytes_of(&bounds[1], 1);

	for (enum kv_table table = TABLE_KEYS; table <= TABLE_TOKENS; table++) {
		uint64_t counts[2];

		wire_put_u32(out, table_get(t, table, from, out));
		assert_int_equal(table_scan(t, table, from, dump_row, out), ERR_OK);
		assert_int_equal(table_scan_back(t, table, to, dump_row, out), ERR_OK);
		assert_int_equal(table_count(t, table, from, to, &counts[0]), ERR_OK);
		assert_int_equal(table_count(t, table, unbounded, unbounded, &counts[1]), ERR_OK);
		buf_append(out, bytes_of(counts, sizeof(counts)));
	}
}

static void expect_like_plain(struct table *t, struct random dice)
{
	struct buf got = { 0 }, wanted = { 0 };

	dump_reads(t, dice, &got);
	dump_reads(plain, dice, &wanted);
	assert_true(bytes_equal(buf_bytes(&got), buf_bytes(&wanted)));
	buf_free(&got);
	buf_free(&wanted);
}

static void put_keys(enum kv_table table, unsigned first, unsigned count, uint64_t record)
{
	for (unsigned i = first; i < first + count && i < KEYS; i++) {
		uint8_t key = (uint8_t)i;

		assert_int_equal(table_put(front, table, bytes_of(&key, 1), bytes_of(&record, 8)), ERR_OK);
		assert_int_equal(table_put(plain, table, bytes_of(&key, 1), bytes_of(&record, 8)), ERR_OK);
	}
}

/* Of `count` keys, deletes those that exist at each multiple of `stride`. */
static void delete_keys(enum kv_table table, unsigned first, unsigned count, unsigned stride)
{
	uint8_t names[KEYS];
	struct bytes keys[KEYS];
	struct buf row = { 0 };
	size_t found = 0;

	for (unsigned i = first; i < first + count && i < KEYS; i += stride) {
		names[found] = (uint8_t)i;
		keys[found] = bytes_of(&names[found], 1);
		if (table_get(plain, table, keys[found], &row) == ERR_OK)
			assert_int_equal(table_remove(plain, table, keys[found++]), ERR_OK);
	}
	if (found > 0)
		assert_int_equal(removals_add_keys(removals, table, keys, found), ERR_OK);
	buf_free(&row);
}

static void it_acts_like_a_table_that_removes_at_once(void **state)
{
	struct random dice = { 1 };

	(void)state;
	for (unsigned step = 1; step <= 6000; step++) {
		enum kv_table table = random_below(&dice, 4) == 0 ? TABLE_TOKENS : TABLE_KEYS;
		unsigned first = (unsigned)random_below(&dice, KEYS), count = 1U << random_below(&dice, 9);
		uint64_t deed = random_below(&dice, 8);

		if (deed < 4)
			put_keys(table, first, count, step);
		else if (deed < 7)
			delete_keys(table, first, count, deed == 4 ? 2 : 1);
		else
			assert_int_equal(removals_step(removals, count / 4), ERR_OK);
		expect_like_plain(front, dice);
		if (step % 100 != 0)
			continue;
		assert_int_equal(table_commit(front), ERR_OK);
		mem_table_take_back(below);
		expect_like_plain(below, dice);
	}
}

static void a_step_removes_only_its_rows(void **state)
{
	(void)state;
	put_keys(TABLE_KEYS, 0, KEYS, 0);
	delete_keys(TABLE_KEYS, 0, KEYS, 1);
	for (size_t left = KEYS; left > 0; left -= 10) {
		assert_int_equal(mem_table_count(below), left);
		assert_int_equal(removals_pending(removals), left);
		assert_int_equal(removals_step(removals, 10), ERR_OK);
	}
	assert_int_equal(mem_table_count(below), 0);
	assert_int_equal(rows_read, KEYS);
}

static void a_scan_jumps_over_pending_rows(void **state)
{
	struct buf found = { 0 };

	(void)state;
	put_keys(TABLE_KEYS, 0, KEYS, 0);
	delete_keys(TABLE_KEYS, 1, KEYS - 2, 1);
	assert_int_equal(table_scan(front, TABLE_KEYS, unbounded, dump_row, &found), ERR_OK);
	assert_int_equal(rows_read, 3);
	buf_free(&found);
}

static void scattered_keys_wait_only_as_far_as_their_memory_is_bounded(void **state)
{
	const unsigned count = 5000;
	uint8_t name[KV_KEY_BYTES_MAX] = { 0 };
	struct bytes key = bytes_of(name, sizeof(name));

	(void)state;
	for (unsigned i = 0; i < count; i++) {
		wire_store_u32(name, i);
		assert_int_equal(table_put(front, TABLE_KEYS, key, bytes_text("row")), ERR_OK);
		assert_int_equal(removals_add_keys(removals, TABLE_KEYS, &key, 1), ERR_OK);
	}
	assert_in_range(removals_pending(removals), 4000, 4096);
	assert_int_equal(mem_table_count(below), removals_pending(removals));
}

static void a_table_that_has_lost_a_pending_row_is_damaged(void **state)
{
	(void)state;
	put_keys(TABLE_KEYS, 0, 10, 0);
	delete_keys(TABLE_KEYS, 0, 5, 1);
	assert_int_equal(table_remove(below, TABLE_KEYS, bytes_text("\2")), ERR_OK);
	assert_int_equal(removals_step(removals, 5), ERR_DAMAGED);
	assert_int_equal(mem_table_count(below), 5);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin_tables, end_tables)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(it_acts_like_a_table_that_removes_at_once),
		TEST(a_step_removes_only_its_rows),
		TEST(a_scan_jumps_over_pending_rows),
		TEST(scattered_keys_wait_only_as_far_as_their_memory_is_bounded),
		TEST(a_table_that_has_lost_a_pending_row_is_damaged),
	};

	return cmocka_run_group_tests_name("removals", tests, NULL, NULL);
}
