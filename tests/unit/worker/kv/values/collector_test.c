/* Which files the collector empties, how fast, and when they may go. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/image_copy.h"
#include "tests/common/kv_apart.h"
#include "tests/common/mem_table.h"
#include "worker/kv/history/segment.h"
#include "worker/kv/history/window.h"
#include "worker/kv/values/value_frame.h"

/* Key i begins in file 1 + i / 10. */
#define FRAME UINT64_C(1000)
#define FILE_BYTES (10 * FRAME)
#define VALUE (FRAME - VALUE_FRAME_HEAD_BYTES - 4)

static struct apart a;

static int setup(void **state)
{
	(void)state;
	apart_start(&a, 128, FILE_BYTES);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	apart_stop(&a);
	return 0;
}

static const char *key_of(unsigned number)
{
	static char key[16];

	snprintf(key, sizeof(key), "%04u", number);
	return key;
}

/* Returns the last revision. */
static uint64_t put_keys(unsigned from, unsigned to)
{
	for (unsigned i = from; i < to; i++)
		apart_put(&a.d, key_of(i), i, VALUE);
	return kv_meta(a.d.kv)->revision;
}

static uint64_t delete_keys(unsigned from, unsigned to)
{
	for (unsigned i = from; i < to; i++)
		apart_write(&a.d, (struct kv_step){ .kind = STEP_DELETE, .key = bytes_text(key_of(i)) });
	return kv_meta(a.d.kv)->revision;
}

/* Makes a file for each digit, with that many live values, and one more for new values. */
static void make_files(const char *live)
{
	unsigned count = (unsigned)strlen(live);

	put_keys(0, 10 * count + 1);
	for (unsigned i = 0; i < count; i++)
		delete_keys(10 * i + (unsigned)(live[i] - '0'), 10 * i + 10);
}

static struct collector_limits pressed(void)
{
	struct collector_limits limits = APART_ROOMY;

	limits.pressed = true;
	return limits;
}

static void keep_the_past(void)
{
	window_set_limit(kv_window(a.d.kv), UINT64_MAX);
}

static void little_garbage_stays(void **state)
{
	(void)state;
	make_files("5555");
	assert_int_equal(apart_collect(&a, APART_ROOMY), 0);
	assert_int_equal(a.progress.usage.all, 41 * FRAME);
	assert_int_equal(a.progress.usage.live, 21 * FRAME);
	assert_false(a.progress.changed);
}

static void the_emptiest_files_go_first_and_only_as_many_as_needed(void **state)
{
	uint64_t revision;

	(void)state;
	make_files("5241555");
	revision = kv_meta(a.d.kv)->revision;
	assert_int_equal(apart_collect(&a, APART_ROOMY), FRAME);
	assert_false(apart_has_file(&a, 4));
	assert_int_equal(apart_stub(&a, key_of(30)).place.file, 8);
	assert_int_equal(kv_meta(a.d.kv)->revision, revision);
	apart_check(&a);
}

static void a_full_disk_empties_every_file_with_a_quarter_of_garbage(void **state)
{
	(void)state;
	make_files("879");
	assert_int_equal(apart_collect(&a, pressed()), 7 * FRAME);
	assert_true(apart_has_file(&a, 1) && !apart_has_file(&a, 2) && apart_has_file(&a, 3));
	apart_check(&a);
}

static void nothing_is_moved_that_has_no_room(void **state)
{
	struct collector_limits limits = pressed();

	(void)state;
	make_files("430");
	limits.room = 3 * FRAME - 1;
	assert_int_equal(apart_collect(&a, limits), 0);
	assert_false(apart_has_file(&a, 3));
	limits.room++;
	assert_int_equal(apart_collect(&a, limits), 3 * FRAME);
}

static void a_step_reads_its_slice_and_more_after_writes(void **state)
{
	struct collector_limits limits = pressed();

	(void)state;
	make_files("7");
	limits.bytes = 1;
	/* The first step chooses the file. */
	assert_int_equal(apart_step(&a, limits), ERR_OK);
	assert_true(a.progress.more);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(apart_step(&a, limits), ERR_OK);
		assert_int_equal(a.progress.moved_bytes, FRAME);
	}
	put_keys(100, 101);
	assert_int_equal(apart_step(&a, limits), ERR_OK);
	assert_int_equal(a.progress.moved_bytes, 3 * FRAME);
	assert_int_equal(apart_step(&a, limits), ERR_OK);
	assert_int_equal(a.progress.moved_bytes, FRAME);
}

static void an_older_value_of_a_key_in_the_same_file_is_not_moved(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 10; seed++)
		apart_put(&a.d, "same", seed, VALUE);
	put_keys(0, 1);
	assert_int_equal(apart_collect(&a, pressed()), FRAME);
	apart_expect(&a.d, "same", 0, apart_value(9, VALUE));
}

static void it_keeps_up_with_overwrites(void **state)
{
	struct collector_limits limits = APART_ROOMY;
	struct random r = { 1 };
	uint64_t moved = 0;

	(void)state;
	put_keys(0, 300);
	limits.bytes = 1;
	for (unsigned i = 1; i <= 4000; i++) {
		unsigned key = (unsigned)random_below(&r, 300);

		put_keys(key, key + 1);
		if (i % 2 != 0)
			continue;
		assert_int_equal(apart_step(&a, limits), ERR_OK);
		assert_int_equal(apart_remove(&a), ERR_OK);
		moved += a.progress.moved_bytes;
		assert_in_range(a.progress.usage.all, 300 * FRAME, 2 * 300 * FRAME);
	}
	assert_in_range(moved, FRAME, 4000 * FRAME);
}

static void all_space_comes_back_when_everything_is_deleted(void **state)
{
	(void)state;
	put_keys(0, 95);
	delete_keys(0, 95);
	apart_collect(&a, APART_ROOMY);
	assert_in_range(a.progress.usage.all, 0, FILE_BYTES);
	apart_check(&a);
	put_keys(0, 20);
	apart_check(&a);
}

static void a_file_is_handed_out_only_after_the_commit_that_drops_it(void **state)
{
	(void)state;
	make_files("0");
	for (int i = 0; i < 4; i++) {
		assert_int_equal(apart_step(&a, APART_ROOMY), ERR_OK);
		assert_true(a.progress.waits);
		assert_int_equal(a.removable.size, 0);
	}
	assert_int_equal(kv_commit(a.d.kv), ERR_OK);
	assert_int_equal(apart_step(&a, APART_ROOMY), ERR_OK);
	assert_false(a.progress.waits);
	assert_int_equal(a.removable.size, sizeof(uint64_t));
	assert_int_equal(apart_remove(&a), ERR_OK);
	assert_int_equal(apart_reopen(&a), ERR_OK);
	apart_check(&a);
}

static void a_file_stays_until_the_window_has_passed_its_last_replacement(void **state)
{
	uint64_t last;

	(void)state;
	keep_the_past();
	put_keys(0, 11);
	last = delete_keys(0, 10);
	put_keys(11, 13);
	window_drop_below(kv_window(a.d.kv), last);
	apart_collect(&a, APART_ROOMY);
	assert_int_equal(a.progress.usage.retired, FILE_BYTES);
	apart_expect(&a.d, key_of(9), last - 1, apart_value(9, VALUE));
	window_drop_below(kv_window(a.d.kv), last + 1);
	apart_collect(&a, APART_ROOMY);
	assert_false(apart_has_file(&a, 1));
	assert_int_equal(apart_reopen(&a), ERR_OK);
	assert_int_equal(kv_values_floor(a.d.kv), last);
}

static void a_moved_value_is_still_read_in_the_past(void **state)
{
	uint64_t before;

	(void)state;
	make_files("3");
	keep_the_past();
	before = put_keys(20, 21);
	assert_int_equal(apart_collect(&a, pressed()), 3 * FRAME);
	delete_keys(0, 1);
	assert_false(apart_has_file(&a, 1));
	apart_expect(&a.d, key_of(0), before, apart_value(0, VALUE));
}

static bool discard_bytes(void *arg, struct bytes more)
{
	(void)arg, (void)more;
	return true;
}

static void the_archive_counts_for_the_same_limit(void **state)
{
	struct collector_limits limits = APART_ROOMY;
	struct window *w = kv_window(a.d.kv);
	struct segment_draft draft = { 0 };
	struct window_extent was;

	(void)state;
	window_set_limit(w, (uint64_t)64 * 1024);
	for (int i = 0; i < 20; i++)
		put_keys(0, 10);
	while (window_draft_segment(w, &draft))
		window_adopt(w, segment_write(&draft, (struct window_owner){ 0 },
				    (struct segment_sink){ discard_bytes, NULL }));
	segment_draft_clear(&draft);
	apart_collect(&a, limits);
	was = window_extent(w);
	assert_true(was.archive_bytes > 0);
	limits.retired_bytes = a.progress.usage.retired + was.archive_bytes;
	apart_collect(&a, limits);
	assert_int_equal(kv_floor(a.d.kv), 1);
	limits.retired_bytes--;
	apart_collect(&a, limits);
	assert_in_range(kv_floor(a.d.kv), 2, was.first_segment_last);
	limits.retired_bytes = 0;
	apart_collect(&a, limits);
	assert_int_equal(a.progress.archive_bytes + a.progress.usage.retired, 0);
}

static void the_window_gives_way_only_as_far_as_its_files_exceed_their_limit(void **state)
{
	struct collector_limits limits = APART_ROOMY;
	uint64_t second, first;

	(void)state;
	keep_the_past();
	put_keys(0, 31);
	first = delete_keys(10, 20);
	second = delete_keys(0, 10);
	delete_keys(20, 30);
	limits.retired_bytes = 3 * FILE_BYTES;
	apart_collect(&a, limits);
	assert_int_equal(kv_floor(a.d.kv), 1);
	limits.retired_bytes--;
	apart_collect(&a, limits);
	assert_int_equal(kv_floor(a.d.kv), first);
	assert_true(apart_has_file(&a, 1) && !apart_has_file(&a, 2));
	limits.retired_bytes = FILE_BYTES;
	apart_collect(&a, limits);
	assert_int_equal(kv_floor(a.d.kv), second);
	apart_expect(&a.d, key_of(20), second, apart_value(20, VALUE));
	limits.retired_bytes = 0;
	apart_collect(&a, limits);
	assert_int_equal(a.progress.usage.all, FRAME);
}

/* Returns the hash that the image must have. */
static struct kv_hash begin_image_of(struct image_copy *image, const char *files)
{
	make_files(files);
	image_copy_begin(image, a.d.kv, mem_table_new(), 1);
	return kv_meta(a.d.kv)->hash;
}

static void end_image_with(struct image_copy *image, struct kv_hash want)
{
	struct table *loaded = mem_table_new();
	struct kv_hash got;

	assert_int_equal(image_copy_load(image, loaded, NULL), ERR_OK);
	got = drive_hash(loaded);
	assert_memory_equal(&got, &want, sizeof(want));
	mem_table_free(image_copy_end(image));
	mem_table_free(loaded);
}

static void an_image_scan_keeps_the_files_that_it_needs(void **state)
{
	struct collector_limits limits = pressed();
	struct image_copy image;
	struct kv_hash want = begin_image_of(&image, "099");

	(void)state;
	limits.retired_bytes = 0;
	delete_keys(10, 25);
	assert_int_equal(apart_collect(&a, limits), 4 * FRAME);
	assert_true(!apart_has_file(&a, 1) && apart_has_file(&a, 2) && apart_has_file(&a, 3));
	while (image_copy_more(&image, 2000))
		apart_collect(&a, limits);
	end_image_with(&image, want);
	apart_collect(&a, limits);
	assert_false(apart_has_file(&a, 2) || apart_has_file(&a, 3));
}

static void an_image_scan_keeps_no_file_that_is_newer_than_itself(void **state)
{
	struct collector_limits limits = pressed();
	struct image_copy image;
	struct kv_hash want = begin_image_of(&image, "55");

	(void)state;
	limits.retired_bytes = 0;
	assert_int_equal(apart_collect(&a, limits), 10 * FRAME);
	for (int round = 0; round < 10; round++) {
		put_keys(0, 20);
		apart_collect(&a, limits);
	}
	assert_in_range(apart_ledger(&a)->count, 3, 5);
	while (image_copy_more(&image, 2000))
		;
	end_image_with(&image, want);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static void the_example_in_the_header_holds(void **state)
{
	(void)state;
	apart_stop(&a);
	apart_start(&a, 128, 4 * FRAME);
	keep_the_past();
	assert_int_equal(put_keys(0, 4), 5);
	put_keys(0, 2);
	assert_int_equal(delete_keys(2, 3), 8);
	assert_int_equal(apart_collect(&a, pressed()), FRAME);
	assert_int_equal(apart_stub(&a, key_of(3)).place.file, 2);
	assert_int_equal(a.progress.usage.retired, 4 * FRAME);
	assert_int_equal(ledger_find(apart_ledger(&a), 1)->now.replaced, 8);
	apart_expect(&a.d, key_of(2), 7, apart_value(2, VALUE));
	window_drop_below(kv_window(a.d.kv), 9);
	apart_collect(&a, APART_ROOMY);
	assert_false(apart_has_file(&a, 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(little_garbage_stays),
		TEST(the_emptiest_files_go_first_and_only_as_many_as_needed),
		TEST(a_full_disk_empties_every_file_with_a_quarter_of_garbage),
		TEST(nothing_is_moved_that_has_no_room),
		TEST(a_step_reads_its_slice_and_more_after_writes),
		TEST(an_older_value_of_a_key_in_the_same_file_is_not_moved),
		TEST(it_keeps_up_with_overwrites),
		TEST(all_space_comes_back_when_everything_is_deleted),
		TEST(a_file_is_handed_out_only_after_the_commit_that_drops_it),
		TEST(a_file_stays_until_the_window_has_passed_its_last_replacement),
		TEST(a_moved_value_is_still_read_in_the_past),
		TEST(the_example_in_the_header_holds),
		TEST(the_archive_counts_for_the_same_limit),
		TEST(the_window_gives_way_only_as_far_as_its_files_exceed_their_limit),
		TEST(an_image_scan_keeps_the_files_that_it_needs),
		TEST(an_image_scan_keeps_no_file_that_is_newer_than_itself),
	};

	return cmocka_run_group_tests_name("collector", tests, NULL, NULL);
}
