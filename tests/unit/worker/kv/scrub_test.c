#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "tests/common/kv_drive.h"
#include "tests/common/kv_random.h"
#include "tests/common/mem_table.h"
#include "worker/kv/image/image.h"
#include "worker/kv/scrub.h"
#include "worker/kv/table/overlay.h"

#define KEYS 20

static struct drive d;
static struct scrub_progress progress;

static int fill(void **state)
{
	char key[16];

	(void)state;
	drive_start(&d, mem_table_new());
	for (int i = 0; i < KEYS; i++) {
		snprintf(key, sizeof(key), "k%02d", i);
		drive_put(&d, key, "old");
	}
	return 0;
}

static int empty(void **state)
{
	(void)state;
	drive_stop(&d);
	mem_table_free(d.table);
	return 0;
}

static enum err finish_scrub(void)
{
	enum err e;

	while ((e = scrub_step(d.kv, 1, &progress)) == ERR_OK && !progress.done)
		;
	return e;
}

/* The key gets a new value, and the disk keeps the old one. */
static void lose_a_write(const char *key)
{
	struct buf old = { 0 };

	assert_int_equal(table_get(d.table, TABLE_KEYS, bytes_text(key), &old), ERR_OK);
	drive_put(&d, key, "new");
	assert_int_equal(table_put(d.table, TABLE_KEYS, bytes_text(key), buf_bytes(&old)), ERR_OK);
	buf_free(&old);
}

static void sound_state_is_read_whole_each_time(void **state)
{
	(void)state;
	for (int i = 0; i < 2; i++) {
		assert_int_equal(finish_scrub(), ERR_OK);
		assert_int_equal(progress.records, KEYS);
	}
}

static void changes_on_both_sides_of_a_scrub_are_no_damage(void **state)
{
	struct random r = { 1 };
	unsigned scrubs = 0;

	(void)state;
	overlay_set_memory(kv_overlay(d.kv), 4096, 1);
	for (int i = 0; i < 5000; i++) {
		struct buf command = { 0 };

		kv_random_command(&r, &command);
		d.time_ms += 5000;
		drive_command(&d, buf_bytes(&command), i % 50 == 0);
		buf_free(&command);
		assert_int_equal(scrub_step(d.kv, 1 + random_below(&r, 2000), &progress), ERR_OK);
		scrubs += progress.done;
	}
	assert_true(scrubs > 20);
}

static void lost_write_is_damage(void **state)
{
	(void)state;
	lose_a_write("k07");
	assert_int_equal(finish_scrub(), ERR_DAMAGED);
	assert_non_null(strstr(progress.damage, "state hash"));
}

static void lost_write_is_found_although_the_key_was_written_again(void **state)
{
	(void)state;
	lose_a_write("k07");
	drive_put(&d, "k07", "newer");
	assert_int_equal(finish_scrub(), ERR_DAMAGED);
}

static void record_that_nobody_wrote_is_damage(void **state)
{
	(void)state;
	assert_int_equal(table_put(d.table, TABLE_ACCESS, bytes_text("stray"), bytes_text("record")), ERR_OK);
	assert_int_equal(finish_scrub(), ERR_DAMAGED);
}

/* ---- a tree whose pages do not fit together ---- */

static const struct table_ops *sound_ops;

static enum err get_all_but_one(struct table *t, enum kv_table table, struct bytes key, struct buf *record)
{
	return bytes_equal(key, bytes_text("k07")) ? ERR_NOT_FOUND : sound_ops->get(t, table, key, record);
}

static enum err scan_in_a_circle(struct table *t, enum kv_table table, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	return sound_ops->scan(
	    t, table, bytes_begins(from, bytes_text("k07")) ? bytes_text("") : from, visit, arg);
}

static enum err read_back_in_vain(
    struct table *t, const struct value_fetch *fetched, uint64_t *offset, size_t bytes, bool *more)
{
	(void)t;
	(void)fetched;
	*offset += bytes;
	*more = true;
	return *offset < 3 ? ERR_OK : ERR_DAMAGED;
}

static void expect_damage_with(const struct table_ops *ops, const char *reason)
{
	sound_ops = d.table->ops;
	d.table->ops = ops;
	assert_int_equal(finish_scrub(), ERR_DAMAGED);
	d.table->ops = sound_ops;
	assert_non_null(strstr(progress.damage != NULL ? progress.damage : "the table's", reason));
}

static void key_that_only_a_scan_finds_is_damage(void **state)
{
	struct table_ops ops = *d.table->ops;

	(void)state;
	ops.get = get_all_but_one;
	expect_damage_with(&ops, "a get does not");
}

static void scan_that_goes_back_is_damage(void **state)
{
	struct table_ops ops = *d.table->ops;

	(void)state;
	ops.scan = scan_in_a_circle;
	expect_damage_with(&ops, "out of order");
}

static void files_are_read_back_to_their_end(void **state)
{
	struct table_ops ops = *d.table->ops;

	(void)state;
	ops.read_back = read_back_in_vain;
	expect_damage_with(&ops, "the table's");
}

/* ---- backups ---- */

static bool backup_differs(void)
{
	struct table *aside = mem_table_new();
	struct image_scan *scan;
	struct buf frames = { 0 };
	bool more = true, differs;

	assert_int_equal(image_scan_begin(&scan, d.kv, aside, 1), ERR_OK);
	while (more) {
		assert_false(image_scan_differs(scan));
		drive_put(&d, "k11", "meanwhile");
		assert_int_equal(image_scan_read(scan, 200, &frames, &more), ERR_OK);
	}
	differs = image_scan_differs(scan);
	image_scan_end(scan);
	mem_table_free(aside);
	buf_free(&frames);
	return differs;
}

static void backup_finds_a_lost_write(void **state)
{
	(void)state;
	assert_false(backup_differs());
	lose_a_write("k07");
	assert_true(backup_differs());
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, fill, empty)
	const struct CMUnitTest tests[] = {
		TEST(sound_state_is_read_whole_each_time),
		TEST(changes_on_both_sides_of_a_scrub_are_no_damage),
		TEST(lost_write_is_damage),
		TEST(lost_write_is_found_although_the_key_was_written_again),
		TEST(record_that_nobody_wrote_is_damage),
		TEST(key_that_only_a_scan_finds_is_damage),
		TEST(scan_that_goes_back_is_damage),
		TEST(files_are_read_back_to_their_end),
		TEST(backup_finds_a_lost_write),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
