/* When keys and prefixes last changed, against a model that forgets nothing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/random.h"
#include "tests/common/kv_leases.h"

#define NAMES countof(names)
#define FEW_KEYS 3

/* Each is a key, and a prefix. */
static const char *const names[] = { "a", "ab", "ab/", "ab/c", "ac/d", "a/", "a/b", "a/b/", "a/b/c", "a/b/c/",
	"a/b/c/d", "a/b/c/d/", "a/b/c/d/e", "a/b/c/x/e", "a/x/c", "a//", "a//b", "/", "//", "/r", "/r/",
	"/r/p/x", "b/c" };

static uint64_t changed_at(uint8_t kind, const char *name, uint32_t limit)
{
	assert_int_equal(read_step((struct kv_step){ .kind = kind, .key = T(name), .limit = limit }), ERR_OK);
	return drive_step(&d.result, 0).count;
}

/* Keys go in every way that there is. */
static void change_something(struct random *dice)
{
	struct bytes name = T(names[random_below(dice, NAMES)]);
	const struct kv_step choices[] = { STEP(SET, .key = name), STEP(PUT, .key = name),
		STEP(PUT, .key = name, .ttl_ms = 1000), STEP(PUT, .key = name, .lease = 1),
		STEP(GRANT, .lease = 1, .ttl_ms = 2000), { .kind = STEP_DELETE, .key = name },
		{ .kind = STEP_DELETE_RANGE, .key = name },
		{ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = kv_meta(d.kv)->revision } };

	let_pass(100);
	if (!survey())
		kv_step_put(&steps, &choices[random_below(dice, countof(choices))]);
	write_steps();
}

/* Returns true if the last entry has deleted a key. */
static bool note_changes(uint64_t of_key[NAMES], uint64_t of_prefix[NAMES])
{
	bool deleted = false;

	for (size_t k = 0; k < kv_changes_count(d.changes); k++) {
		struct kv_change c = kv_changes_at(d.changes, k);

		deleted |= c.table == TABLE_KEYS && c.new_record.size == 0;
		for (size_t i = 0; i < NAMES && c.table == TABLE_KEYS; i++) {
			if (bytes_equal(c.key, T(names[i])))
				of_key[i] = kv_meta(d.kv)->revision;
			if (bytes_begins(c.key, T(names[i])))
				of_prefix[i] = kv_meta(d.kv)->revision;
		}
	}
	return deleted;
}

/* `*told` is the last answer. `exact`: only a change of its own may have moved it. */
static void expect_answer(uint64_t answer, uint64_t *told, uint64_t truth, bool exact)
{
	uint64_t least = truth > *told ? truth : *told;

	assert_in_range(answer, least > 0 ? least : 1, kv_meta(d.kv)->revision);
	if (exact && least > 0)
		assert_int_equal(answer, least);
	*told = answer;
}

static void it_never_falls_and_misses_no_change(void **state)
{
	uint64_t of_key[NAMES] = { 0 }, of_prefix[NAMES] = { 0 }, told[3][NAMES] = { 0 };
	struct random dice = { 1 };

	(void)state;
	lead(1);
	for (int round = 0; round < 2000; round++) {
		bool deleted;

		change_something(&dice);
		deleted = note_changes(of_key, of_prefix);
		if (round % 500 == 0)
			drive_reopen(&d);
		for (size_t i = 0; i < NAMES; i++) {
			expect_answer(changed_at(STEP_LOOKUP, names[i], 0), &told[0][i], of_key[i], !deleted);
			expect_answer(changed_at(STEP_LAST_CHANGE, names[i], NAMES), &told[1][i],
			    of_prefix[i], !deleted);
			expect_answer(changed_at(STEP_LAST_CHANGE, names[i], FEW_KEYS), &told[2][i],
			    of_prefix[i], false);
		}
	}
}

static void a_busy_folder_leaves_its_neighbours_alone(void **state)
{
	char key[32];

	(void)state;
	lead(1);
	for (int i = 0; i < 300; i++) {
		snprintf(key, sizeof(key), "app/jobs/%d", i);
		drive_put(&d, key, "");
		write_step((struct kv_step){ .kind = STEP_DELETE, .key = T(key) });
	}
	assert_int_equal(changed_at(STEP_LAST_CHANGE, "app/jobs/", 0), kv_meta(d.kv)->revision);
	assert_int_equal(changed_at(STEP_LAST_CHANGE, "", 0), kv_meta(d.kv)->revision);
	assert_int_equal(changed_at(STEP_LAST_CHANGE, "app/config/", 0), 1);
	assert_int_equal(changed_at(STEP_LAST_CHANGE, "apples/", 0), 1);
	assert_int_equal(changed_at(STEP_LOOKUP, "app/leader", 0), 1);
	assert_int_equal(count_records(TABLE_TOMBSTONES), 1);
}

static void a_large_delete_writes_each_row_once(void **state)
{
	char key[32];

	(void)state;
	lead(1);
	for (int i = 0; i < 1000; i++) {
		snprintf(key, sizeof(key), "k%d", i);
		kv_put_step(&steps, T(key), NONE, NONE);
	}
	write_steps();
	write_step((struct kv_step){ .kind = STEP_DELETE_RANGE });
	assert_int_equal(kv_changes_count(d.changes), 1000 + 16);
	for (int i = 0; i < 1000; i++) {
		snprintf(key, sizeof(key), "k%d", i);
		assert_int_equal(changed_at(STEP_LOOKUP, key, 0), kv_meta(d.kv)->revision);
	}
	assert_int_equal(write_step((struct kv_step){ .kind = STEP_LOOKUP, .key = T("k") }), ERR_BAD_REQUEST);
}

/* The rows are in the state hash, so nodes of all versions must write the same bytes. */
static void the_rows_look_as_ever_and_begin_with_their_level(void **state)
{
	struct buf rows = { 0 }, text = { 0 };

	(void)state;
	for (unsigned level = FEATURE_LEVEL_SESSIONS - 1; level <= FEATURE_LEVEL_SESSIONS; level++) {
		assert_int_equal(count_records(TABLE_TOMBSTONES), 0);
		lead_at_level(1, level);
		drive_put(&d, "a/b/c/d/e", "");
		write_step((struct kv_step){ .kind = STEP_DELETE_RANGE });
	}
	drive_dump(d.table, TABLE_TOMBSTONES, &rows);
	for (size_t i = 0; i < rows.size; i++)
		if (rows.data[i] != 0)
			buf_printf(&text, "%zu:%02x ", i, rows.data[i]);
	assert_string_equal(buf_text(&text), "0:02 4:61 5:05 6:81 10:01 42:05 73:05 84:05 108:05 ");
	buf_free(&rows);
	buf_free(&text);
}

static void delete_at(uint64_t revision, const char *key)
{
	while (kv_meta(d.kv)->revision < revision - 1)
		drive_put(&d, key, "");
	write_step((struct kv_step){ .kind = STEP_DELETE, .key = T(key) });
}

static void the_example_in_the_header_holds(void **state)
{
	(void)state;
	lead(1);
	delete_at(20, "app/db/host");
	delete_at(25, "app/web/port");
	assert_int_equal(count_records(TABLE_TOMBSTONES), 1);
	assert_int_equal(changed_at(STEP_LOOKUP, "app/db/host", 0), 20);
	assert_int_equal(changed_at(STEP_LOOKUP, "app/db/port", 0), 1);
	assert_int_equal(changed_at(STEP_LAST_CHANGE, "app/db/", 0), 20);
	assert_int_equal(changed_at(STEP_LAST_CHANGE, "app/d", 0), 25);
	assert_int_equal(changed_at(STEP_LAST_CHANGE, "ap", 0), 25);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(it_never_falls_and_misses_no_change),
		TEST(a_busy_folder_leaves_its_neighbours_alone),
		TEST(the_example_in_the_header_holds),
		TEST(a_large_delete_writes_each_row_once),
		TEST(the_rows_look_as_ever_and_begin_with_their_level),
	};

	return cmocka_run_group_tests_name("kv_tombstones", tests, NULL, NULL);
}
