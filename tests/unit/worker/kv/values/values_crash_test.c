/* A state with value files survives a failure in every call to its disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_apart.h"
#include "tests/common/kv_steps.h"
#include "tests/common/mem_table.h"
#include "worker/kv/hash.h"

#define ENTRIES 40

static struct apart a;
static struct kv_hash hashes[ENTRIES + 1]; /* by index, of a state without value files */
static uint64_t committed; /* the index of the last commit that succeeded */

static enum err apply_next(struct drive *d)
{
	uint64_t index = kv_meta(d->kv)->applied_index + 1;
	struct random r = { index };
	char key[] = { (char)('a' + random_below(&r, 8)), '\0' };
	struct buf steps = { 0 };
	enum err e;

	if (index % 7 == 0)
		kv_delete_step(&steps, bytes_text(key));
	else
		kv_put_step(
		    &steps, bytes_text(key), apart_value(index, random_below(&r, 900)), bytes_text(""));
	buf_clear(&d->txn);
	buf_clear(&d->command);
	kv_txn_put(&d->txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	kv_command_put(&d->command, &(struct kv_command){ .txn = buf_bytes(&d->txn) });
	buf_free(&steps);
	e = kv_apply_command(d->kv, index, 0, buf_bytes(&d->command), d->changes, &d->out);
	return e != ERR_OK ? e : kv_write_changes(d->kv, 1, index, 0, d->changes);
}

static int setup(void **state)
{
	struct drive plain;

	(void)state;
	drive_start(&plain, mem_table_new());
	drive_raise(&plain, FEATURE_LEVEL_VALUE_FILES);
	for (int index = 1; index <= ENTRIES; index++) {
		hashes[index] = kv_meta(plain.kv)->hash;
		assert_int_equal(apply_next(&plain), ERR_OK);
	}
	drive_stop(&plain);
	mem_table_free(plain.table);
	return 0;
}

static void begin(void)
{
	apart_start(&a, 128, 1500);
	assert_int_equal(table_flush(a.d.table), ERR_OK);
	committed = 1;
}

/* Applies the remaining entries, with steps of the collector and commits in between, until something fails. */
static enum err work(void)
{
	const struct collector_limits limits = { .bytes = 600, .room = UINT64_MAX, .pressed = true };
	enum err e = ERR_OK;

	for (uint64_t index = kv_meta(a.d.kv)->applied_index + 1; e == ERR_OK && index <= ENTRIES; index++)
		if ((e = apply_next(&a.d)) == ERR_OK && (e = apart_step(&a, limits)) == ERR_OK &&
		    (e = apart_remove(&a)) == ERR_OK && index % 2 == 0 && (e = kv_commit(a.d.kv)) == ERR_OK)
			committed = index;
	return e;
}

static void expect_sound(uint64_t index_least)
{
	assert_int_equal(apart_reopen(&a), ERR_OK);
	assert_in_range(kv_meta(a.d.kv)->applied_index, index_least, committed);
	assert_true(hash_equal(kv_meta(a.d.kv)->hash, hashes[kv_meta(a.d.kv)->applied_index]));
	apart_check(&a);
}

/* Whatever the failure has left behind must not harm later commits. */
static void finish(void)
{
	assert_int_equal(work(), ERR_OK);
	fake_disk_after_power_cut(a.disk, NULL, 0);
	expect_sound(ENTRIES);
	assert_true(kv_values_floor(a.d.kv) > 0);
	apart_stop(&a);
}

/* False: the work needs fewer calls. */
static bool work_until_death(uint64_t call, size_t bytes)
{
	begin();
	fake_disk_die_at(a.disk, fake_disk_calls(a.disk) + call, bytes);
	if (work() != ERR_OK)
		return true;
	assert_false(fake_disk_dead(a.disk));
	assert_true(call > 50);
	apart_stop(&a);
	return false;
}

static void a_kill_in_any_call_loses_no_commit(void **state)
{
	(void)state;
	for (uint64_t i = 0; work_until_death(i / 3, (size_t[]){ 0, 7, 300 }[i % 3]); i++) {
		fake_disk_after_kill(a.disk);
		expect_sound(committed);
		finish();
	}
}

/* The table may keep all of its commits while the files lose all that was not synced, or the other way round. */
static void a_power_cut_in_any_call_leaves_one_of_the_commits(void **state)
{
	struct random r = { 1 };

	(void)state;
	for (uint64_t i = 0; work_until_death(i / 6, (size_t)random_below(&r, 2) * 300); i++) {
		fake_disk_after_power_cut(a.disk, &r, (unsigned)(i % 3 * 500));
		mem_table_crash(a.d.table, i % 2 * mem_table_volatile(a.d.table));
		expect_sound(i % 2 == 0 ? committed : 1);
		finish();
	}
}

static void a_start_may_die_too(void **state)
{
	struct random r = { 2 };
	unsigned deaths = 0;

	(void)state;
	for (uint64_t i = 0; work_until_death(i / 4, 300); i++) {
		fake_disk_after_kill(a.disk);
		mem_table_crash(a.d.table, mem_table_volatile(a.d.table));
		fake_disk_die_at(a.disk, fake_disk_calls(a.disk) + i % 4, (size_t)random_below(&r, 2));
		deaths += apart_reopen(&a) != ERR_OK;
		fake_disk_after_power_cut(a.disk, &r, 500);
		expect_sound(1);
		finish();
	}
	assert_true(deaths > 50);
}

/* The values stay in the cache, and look as if they were written. */
static void nothing_is_built_on_a_failed_sync(void **state)
{
	(void)state;
	for (uint64_t call = 0; work_until_death(call, 0); call++) {
		fake_disk_after_kill(a.disk);
		expect_sound(committed);
		fake_disk_fail_sync(a.disk);
		assert_int_equal(work(), committed == ENTRIES ? ERR_OK : ERR_IO);
		expect_sound(committed);
		finish();
	}
}

static void the_first_sync_of_a_start_may_report_an_earlier_write(void **state)
{
	(void)state;
	begin();
	apart_put(&a.d, "k", 1, 200);
	assert_int_equal(a.files->ops->append(a.files, 1, 213, apart_value(2, (size_t)300 * 1024)), ERR_OK);
	fake_disk_fail_sync(a.disk);
	assert_int_equal(apart_reopen(&a), ERR_OK);
	apart_check(&a);
	apart_stop(&a);
}

static void a_disk_that_is_full_at_any_point_loses_no_commit(void **state)
{
	(void)state;
	for (uint64_t free = 0; free < 5000; free += 100) {
		begin();
		fake_disk_set_free(a.disk, free);
		assert_int_equal(work(), ERR_NO_SPACE);
		expect_sound(committed);
		fake_disk_set_free(a.disk, 1000000);
		finish();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_kill_in_any_call_loses_no_commit),
		cmocka_unit_test(a_power_cut_in_any_call_leaves_one_of_the_commits),
		cmocka_unit_test(a_start_may_die_too),
		cmocka_unit_test(nothing_is_built_on_a_failed_sync),
		cmocka_unit_test(the_first_sync_of_a_start_may_report_an_earlier_write),
		cmocka_unit_test(a_disk_that_is_full_at_any_point_loses_no_commit),
	};

	return cmocka_run_group_tests_name("values_crash", tests, setup, NULL);
}
