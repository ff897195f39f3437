/* Keys that arrive in order fill their pages, and no call can tell that some of their rows are inserted late. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/random.h"
#include "tests/common/store_case.h"
#include "worker/store/store.h"

#define KEY_BYTES 14
#define RECORD_BYTES 56
/* In a page: the table's number, and for key and record each a head of three bytes, padding and an index of two. */
#define ROW_BYTES 84

static struct bytes key_of(unsigned number)
{
	static char key[32];

	snprintf(key, sizeof(key), "bench/%08u", number);
	return bytes_of(key, KEY_BYTES);
}

/* All bytes of a record are its version. */
static void put(struct table *t, enum kv_table table, unsigned number, uint8_t version)
{
	uint8_t record[RECORD_BYTES];

	memset(record, version, sizeof(record));
	assert_int_equal(table_put(t, table, key_of(number), bytes_of(record, sizeof(record))), ERR_OK);
}

static void rising_keys_fill_their_pages(void **state)
{
	const unsigned keys = 50000;
	struct table *t = store_enter();

	(void)state;
	/* So the keys are not at the end of the tree. */
	put(t, TABLE_SETTINGS, 0, 1);
	for (unsigned i = 0; i < keys; i++) {
		put(t, TABLE_KEYS, i, 1);
		if (i % 100 == 0)
			put(t, TABLE_META, 0, 1);
		if (i % 5000 == 0)
			assert_int_equal(table_commit(t), ERR_OK);
	}
	assert_int_equal(table_commit(t), ERR_OK);
	assert_int_equal(table_checkpoint(t), ERR_OK);
	assert_in_range(100ULL * keys * ROW_BYTES / table_facts(t).bytes, 80, 95);
	store_leave(t);
}

#define KEYS 600

/* The version of each key; 0: it is absent. */
struct model {
	uint8_t versions[KEYS];
};

static bool note_row(void *arg, struct bytes key, struct bytes record)
{
	unsigned number = 0;

	for (size_t i = strlen("bench/"); i < key.size; i++)
		number = number * 10 + (key.data[i] - '0');
	assert_in_range(number, 0, KEYS - 1);
	assert_int_equal(record.size, RECORD_BYTES);
	((struct model *)arg)->versions[number] = record.data[RECORD_BYTES - 1];
	return true;
}

static void expect_scan(struct table *t, const struct model *m, unsigned from)
{
	struct model seen = { 0 };

	assert_int_equal(table_scan(t, TABLE_KEYS, key_of(from), note_row, &seen), ERR_OK);
	assert_memory_equal(seen.versions + from, m->versions + from, KEYS - from);
}

static void expect_scan_back(struct table *t, const struct model *m, unsigned below)
{
	struct model seen = { 0 };

	assert_int_equal(table_scan_back(t, TABLE_KEYS, key_of(below), note_row, &seen), ERR_OK);
	assert_memory_equal(seen.versions, m->versions, below);
}

static void expect_count(struct table *t, const struct model *m, unsigned from)
{
	uint64_t count = 0, wanted = 0;

	for (unsigned i = from; i < KEYS; i++)
		wanted += m->versions[i] != 0;
	assert_int_equal(table_count(t, TABLE_KEYS, key_of(from), bytes_text(""), &count), ERR_OK);
	assert_int_equal(count, wanted);
}

static void expect_get(struct table *t, const struct model *m, unsigned number)
{
	struct buf got = { 0 };

	assert_int_equal(table_get(t, TABLE_KEYS, key_of(number), &got),
	    m->versions[number] != 0 ? ERR_OK : ERR_NOT_FOUND);
	assert_int_equal(got.size, m->versions[number] != 0 ? RECORD_BYTES : 0);
	assert_true(got.size == 0 || got.data[0] == m->versions[number]);
	assert_int_equal(table_get(t, TABLE_LOCKS, key_of(number), &got), ERR_NOT_FOUND);
	buf_free(&got);
}

/* Puts rising keys, and returns one near the last of them. */
static unsigned put_run(struct table *t, struct model *m, struct random *r)
{
	const unsigned length = 1 + (unsigned)random_below(r, 150),
		       first = 10 + (unsigned)random_below(r, KEYS - 20 - length);

	for (unsigned i = first; i < first + length; i++)
		put(t, TABLE_KEYS, i, m->versions[i] = (uint8_t)(1 + random_below(r, 255)));
	return first + length + 2 - (unsigned)random_below(r, 10);
}

static void every_call_sees_all_rows(void **state)
{
	struct table *t = store_enter();
	struct model now = { 0 }, committed = { 0 };
	struct random r = { 1 };

	(void)state;
	for (unsigned round = 0; round < 1500; round++) {
		const unsigned near = put_run(t, &now, &r), call = (unsigned)random_below(&r, 100);

		expect_get(t, &now, near);
		if (call < 15) {
			expect_scan(t, &now, near);
		} else if (call < 30) {
			expect_scan_back(t, &now, near);
		} else if (call < 45) {
			expect_count(t, &now, near);
		} else if (call < 60) {
			put(t, TABLE_KEYS, near, now.versions[near] = (uint8_t)(1 + round % 255));
		} else if (call < 90) {
			for (unsigned i = near; i > 0 && i + 40 > near; i--) {
				assert_true(
				    now.versions[i] == 0 || table_remove(t, TABLE_KEYS, key_of(i)) == ERR_OK);
				now.versions[i] = 0;
			}
		} else {
			if (call < 98) {
				assert_int_equal(table_commit(t), ERR_OK);
				committed = now;
			}
			if (call >= 96) {
				store_leave(t);
				t = store_enter();
				now = committed;
			}
		}
		if (round % 3 == 0)
			expect_scan(t, &now, 0);
	}
	store_leave(t);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, store_setup, store_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(rising_keys_fill_their_pages),
		TEST(every_call_sees_all_rows),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
