/*
 * Whoever reads a damaged value file says so, and never passes on a wrong value. The state fails only if a key has lost its value.
 */
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/crc.h"
#include "tests/common/image_copy.h"
#include "tests/common/kv_apart.h"
#include "tests/common/mem_table.h"
#include "tests/unit/kept_log.h"
#include "worker/kv/history/feed.h"
#include "worker/kv/history/window.h"
#include "worker/kv/image/image_frame.h"
#include "worker/kv/state.h"
#include "worker/kv/values/value_frame.h"

#define T(text) bytes_text(text)
#define VALUE ((size_t)20)
#define KEY_END (VALUE_FRAME_HEAD_BYTES + 1)
#define FRAME (KEY_END + VALUE)

static const struct collector_limits pressed = {
	.bytes = 40, .retired_bytes = UINT64_MAX, .room = UINT64_MAX, .pressed = true
};
static const struct kv_step list = { .kind = STEP_RANGE };
static struct apart a;

/* File 1 has a, the b of revision 3, and c. File 2 has the present b. */
static int setup(void **state)
{
	(void)state;
	apart_start(&a, VALUE, 3 * FRAME);
	window_set_limit(kv_window(a.d.kv), UINT64_MAX);
	for (uint64_t i = 0; i < 4; i++)
		apart_put(&a.d, (const char *[]){ "a", "b", "c", "b" }[i], i, VALUE);
	kept_forget();
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	apart_stop(&a);
	return 0;
}

static void begin_again(void)
{
	teardown(NULL);
	setup(NULL);
}

static enum err collect(void)
{
	enum err e;

	while ((e = apart_step(&a, pressed)) == ERR_OK && a.progress.more)
		continue;
	return e;
}

static enum err make_image(void)
{
	struct image_copy image;
	bool more;
	enum err e;

	image_copy_begin(&image, a.d.kv, mem_table_new(), 1);
	while ((e = image_scan_read(image.scan, 1000, &image.frames, &more)) == ERR_OK && more)
		continue;
	assert_false(image_scan_is_spoilt(image.scan));
	mem_table_free(image_copy_end(&image));
	return e;
}

static void expect_damage_in(uint64_t file, enum err e)
{
	assert_int_equal(e, ERR_DAMAGED);
	assert_non_null(strstr(kept_line(LOG_LEVEL_ERROR), "the state is damaged file="));
	assert_non_null(strstr(kept_line(LOG_LEVEL_ERROR), apart_path(file)));
	kept_forget();
}

static void expect_damage(enum err e)
{
	expect_damage_in(1, e);
}

/* The damage is logged, the file loses its live values, and a and c keep theirs. */
static void expect_salvage(enum err e)
{
	assert_int_equal(e, ERR_OK);
	expect_damage(ERR_DAMAGED);
	assert_int_equal(collect(), ERR_OK);
	assert_true(apart_stub(&a, "a").place.file > 1 && apart_stub(&a, "c").place.file > 1);
	apart_expect(&a.d, "a", 0, apart_value(0, VALUE));
	apart_expect(&a.d, "c", 0, apart_value(2, VALUE));
	assert_int_equal(apart_scrub(&a), ERR_OK);
}

static bool is_in_live_value(size_t at)
{
	return at % FRAME >= KEY_END && at / FRAME != 1;
}

/* Bits 0 to 7 are flipped. With 8 the byte cannot be read. */
static void harm_byte(size_t at, unsigned bit)
{
	if (bit < 8)
		fake_disk_flip(a.disk, apart_path(1), at, (uint8_t)(1 << bit));
	else
		fake_disk_fail_reads(a.disk, apart_path(1), at, UINT_MAX);
}

static void scrub_and_collector_find_any_bad_bit_and_fail_only_for_a_live_value(void **state)
{
	(void)state;
	for (size_t i = 0; i < 3 * FRAME * 9 * 2; i++) {
		size_t at = i / 18;

		harm_byte(at, (unsigned)(i / 2 % 9));
		(is_in_live_value(at) ? expect_damage : expect_salvage)(i % 2 ? collect() : apart_scrub(&a));
		begin_again();
	}
}

static void a_read_finds_a_bad_byte_in_its_value_and_needs_no_other(void **state)
{
	const struct kv_step past = { .kind = STEP_GET, .key = T("b"), .flags = KV_REVISION, .revision = 3 };
	const struct kv_step still = { .kind = STEP_GET, .key = T("a"), .flags = KV_REVISION, .revision = 3 };

	(void)state;
	for (size_t i = 0; i < 3 * FRAME * 2; i++) {
		size_t at = i / 2;
		bool in_value = at % FRAME >= KEY_END, is_past = in_value && at / FRAME == 1;

		harm_byte(at, i % 2 ? 4 : 8);
		assert_int_equal(apart_read(&a.d, list), is_in_live_value(at) ? ERR_DAMAGED : ERR_OK);
		assert_int_equal(make_image(), is_in_live_value(at) ? ERR_DAMAGED : ERR_OK);
		assert_int_equal(apart_read(&a.d, still), in_value && at < FRAME ? ERR_DAMAGED : ERR_OK);
		assert_int_equal(apart_read(&a.d, past), is_past ? ERR_COMPACTED : ERR_OK);
		assert_int_equal(kv_floor(a.d.kv) == 5, is_past);
		if (is_past)
			expect_salvage(ERR_OK);
		begin_again();
	}
}

static void one_failed_read_is_no_damage(void **state)
{
	(void)state;
	fake_disk_fail_reads(a.disk, apart_path(1), KEY_END, 1);
	assert_int_equal(apart_scrub(&a), ERR_OK);
	assert_false(apart_ledger(&a)->files[0].damaged);
	fake_disk_fail_reads(a.disk, apart_path(1), KEY_END, 1);
	apart_expect(&a.d, "a", 0, apart_value(0, VALUE));
}

static void a_damaged_value_that_is_replaced_ends_only_the_scan_that_needs_it(void **state)
{
	struct image_copy image;
	bool more;

	(void)state;
	image_copy_begin(&image, a.d.kv, mem_table_new(), 1);
	apart_put(&a.d, "a", 5, VALUE);
	harm_byte(KEY_END, 8);
	assert_int_equal(image_scan_read(image.scan, 1000, &image.frames, &more), ERR_DAMAGED);
	assert_true(image_scan_is_spoilt(image.scan));
	mem_table_free(image_copy_end(&image));
	assert_int_equal(make_image(), ERR_OK);
}

static void a_watch_of_previous_values_does_not_stop_the_write_that_replaces_a_damaged_one(void **state)
{
	struct feed feed = { 0 };

	(void)state;
	harm_byte(KEY_END, 0);
	apart_put(&a.d, "a", 5, VALUE);
	assert_int_equal(feed_add(&feed, a.d.kv, a.d.changes, true), ERR_OK);
	assert_int_equal(feed.count, 1);
	expect_damage(ERR_DAMAGED);
	feed_free(&feed);
}

/* An append would need that block. */
static void a_head_whose_end_is_unreadable_gets_no_more_values(void **state)
{
	(void)state;
	apart_write(&a.d, (struct kv_step){ .kind = STEP_DELETE, .key = T("b") });
	fake_disk_fail_reads(a.disk, apart_path(2), FRAME - 1, UINT_MAX);
	assert_int_equal(apart_reopen(&a), ERR_OK);
	apart_put(&a.d, "d", 4, VALUE);
	assert_int_equal(apart_stub(&a, "d").place.file, 3);
	apart_collect(&a, APART_ROOMY);
	assert_false(apart_has_file(&a, 2));
	apart_check(&a);
}

/* Retires file 1, whose last value is replaced by revision 7, and damages the a of revision 2. */
static void damage_a_retired_file(void)
{
	apart_put(&a.d, "a", 5, VALUE);
	assert_int_equal(apart_put(&a.d, "c", 6, VALUE), 7);
	apart_put(&a.d, "c", 7, VALUE);
	fake_disk_flip(a.disk, apart_path(1), KEY_END, 1);
}

static void expect_window_gave_way(struct kv_step step)
{
	assert_int_equal(apart_read(&a.d, step), ERR_COMPACTED);
	assert_non_null(strstr(kept_line(LOG_LEVEL_ERROR), apart_path(1)));
	assert_int_equal(a.d.result.present, 7);
	assert_int_equal(kv_floor(a.d.kv), 7);
	apart_expect(&a.d, "c", 7, apart_value(6, VALUE));
	apart_expect(&a.d, "a", 0, apart_value(5, VALUE));
	assert_int_equal(apart_scrub(&a), ERR_OK);
	apart_collect(&a, APART_ROOMY);
	assert_false(apart_has_file(&a, 1));
	apart_check(&a);
}

static void damage_in_a_retired_file_only_shortens_the_window(void **state)
{
	struct buf keys = { 0 }, watch = { 0 };

	(void)state;
	for (int kind = 0; kind < 2; kind++) {
		damage_a_retired_file();
		expect_window_gave_way((struct kv_step){ .kind = kind ? STEP_GET : STEP_RANGE,
		    .key = T("a"),
		    .flags = KV_REVISION,
		    .revision = 3 });
		begin_again();
	}
	damage_a_retired_file();
	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_KEY, .key = T("a") });
	kv_watch_put(
	    &watch, &(struct kv_watch){ .keys = buf_bytes(&keys), .flags = WATCH_PUTS, .revision = 1 });
	expect_window_gave_way(
	    (struct kv_step){ .kind = STEP_EVENTS, .value = buf_bytes(&watch), .limit = 1000 });
	buf_free(&keys);
	buf_free(&watch);
}

/* The ledger is wrong, and takes the file for retired. */
static void the_window_never_gives_way_for_a_present_value(void **state)
{
	(void)state;
	ledger_find(&a.d.kv->values.ledger, 1)->now.live = 0;
	fake_disk_flip(a.disk, apart_path(1), KEY_END, 1);
	expect_damage(apart_read(&a.d, list));
}

static void a_cached_read_finds_damage_too(void **state)
{
	(void)state;
	assert_int_equal(apart_read(&a.d, list), ERR_OK);
	fake_disk_flip(a.disk, apart_path(1), KEY_END, 1);
	expect_damage(drive_read_cached(&a.d, buf_bytes(&a.d.txn)));
}

/* A refusal would be this node's alone, and its state would differ from the others'. */
static void a_write_that_needs_a_damaged_value_is_not_applied(void **state)
{
	struct buf guards = { 0 }, steps = { 0 };

	(void)state;
	fake_disk_flip(a.disk, apart_path(1), KEY_END, 1);
	for (int i = 0; i < 4; i++) {
		uint8_t kind = (uint8_t[]){ STEP_PUT, STEP_DELETE, STEP_DELETE_RANGE, STEP_PUT }[i];

		if (i == 3)
			kv_guard_put(&guards, &(struct kv_guard){ .kind = GUARD_COMPARE,
						  .key = T("a"),
						  .target = TARGET_VALUE,
						  .relation = RELATION_EQUAL });
		buf_clear(&steps);
		buf_clear(&a.d.txn);
		buf_clear(&a.d.command);
		kv_step_put(&steps, &(struct kv_step){ .kind = kind, .key = T("a"), .flags = KV_PREVIOUS });
		kv_txn_put(
		    &a.d.txn, &(struct kv_txn){ .guards = buf_bytes(&guards), .steps = buf_bytes(&steps) });
		kv_command_put(&a.d.command, &(struct kv_command){ .txn = buf_bytes(&a.d.txn) });
		expect_damage(kv_apply_command(a.d.kv, 6, 0, buf_bytes(&a.d.command), a.d.changes, &a.d.out));
	}
	buf_free(&guards);
	buf_free(&steps);
}

static void the_scrub_does_not_believe_the_cache(void **state)
{
	(void)state;
	fake_disk_rot(a.disk, apart_path(1), KEY_END, 1);
	assert_int_equal(apart_read(&a.d, list), ERR_OK);
	/* The cache still has the value, so the collector saves it. */
	expect_salvage(apart_scrub(&a));
}

static void write_to_first_file(size_t offset, struct bytes bytes)
{
	struct disk_file *f;

	assert_int_equal(disk_open(fake_disk_of(a.disk), apart_path(1), DISK_WRITE, &f), ERR_OK);
	assert_int_equal(disk_write(f, offset, bytes), ERR_OK);
	disk_close(&f);
}

/* A misdirected write: the frame of b lies in the place of a. */
static void a_sound_frame_in_the_wrong_place_is_noticed(void **state)
{
	(void)state;
	write_to_first_file(0, fake_disk_file(a.disk, apart_path(2)));
	expect_damage(apart_read(&a.d, list));
	expect_damage(collect());
}

static void a_missing_file_is_noticed(void **state)
{
	(void)state;
	assert_int_equal(disk_unlink(fake_disk_of(a.disk), apart_path(1)), ERR_OK);
	/* The file is open until the scrub looks for it by its name. */
	expect_damage(apart_scrub(&a));
	expect_damage(apart_read(&a.d, list));
	expect_damage(collect());
	expect_damage(apart_reopen(&a));
}

static void a_missing_head_is_noticed_even_without_live_values(void **state)
{
	(void)state;
	for (int live = 0; live <= 1; live++) {
		if (!live)
			apart_write(&a.d, (struct kv_step){ .kind = STEP_DELETE, .key = T("b") });
		assert_int_equal(disk_unlink(fake_disk_of(a.disk), apart_path(2)), ERR_OK);
		assert_int_equal(apart_scrub(&a), live ? ERR_DAMAGED : ERR_OK);
		expect_damage_in(2, ERR_DAMAGED);
		if (!live) {
			apart_put(&a.d, "d", 4, VALUE);
			assert_int_equal(apart_reopen(&a), ERR_OK);
			apart_expect(&a.d, "d", 0, apart_value(4, VALUE));
		}
		begin_again();
	}
}

static void a_start_raises_the_floor_past_a_missing_retired_file(void **state)
{
	(void)state;
	damage_a_retired_file();
	assert_int_equal(disk_unlink(fake_disk_of(a.disk), apart_path(1)), ERR_OK);
	assert_int_equal(apart_reopen(&a), ERR_OK);
	expect_damage(ERR_DAMAGED);
	assert_int_equal(kv_values_floor(a.d.kv), 7);
	assert_int_equal(apart_scrub(&a), ERR_OK);
	apart_collect(&a, APART_ROOMY);
	apart_check(&a);
}

static void a_start_outlives_a_short_file_that_lacks_only_garbage(void **state)
{
	struct disk_file *f;

	(void)state;
	apart_put(&a.d, "c", 5, VALUE);
	assert_int_equal(disk_open(fake_disk_of(a.disk), apart_path(1), DISK_WRITE, &f), ERR_OK);
	assert_int_equal(disk_resize(f, FRAME), ERR_OK);
	disk_close(&f);
	assert_int_equal(apart_reopen(&a), ERR_OK);
	assert_int_equal(kv_values_floor(a.d.kv), 6);
	assert_int_equal(collect(), ERR_OK);
	apart_collect(&a, APART_ROOMY);
	assert_false(apart_has_file(&a, 1));
	apart_expect(&a.d, "a", 0, apart_value(0, VALUE));
	apart_check(&a);
}

/* Another file takes the name of the head, with the first bytes of this one. */
static void replace_head(uint64_t by, size_t size)
{
	struct buf copy = { 0 };

	buf_append(&copy, bytes_of(fake_disk_file(a.disk, apart_path(by)).data, size));
	assert_int_equal(disk_unlink(fake_disk_of(a.disk), apart_path(2)), ERR_OK);
	fake_disk_put(a.disk, apart_path(2), buf_bytes(&copy));
	buf_free(&copy);
}

static void a_replaced_head_is_noticed(void **state)
{
	(void)state;
	replace_head(2, FRAME);
	apart_put(&a.d, "d", 4, VALUE);
	expect_damage_in(2, apart_scrub(&a));
	begin_again();
	replace_head(1, 2 * FRAME);
	expect_damage_in(2, apart_scrub(&a));
	begin_again();
	replace_head(2, FRAME);
	fake_disk_flip(a.disk, apart_path(2), KEY_END, 1);
	expect_damage_in(2, apart_scrub(&a));
}

static void an_exact_copy_of_the_head_gets_the_values_after_a_scrub(void **state)
{
	(void)state;
	replace_head(2, FRAME);
	assert_int_equal(apart_scrub(&a), ERR_OK);
	apart_put(&a.d, "d", 4, VALUE);
	assert_int_equal(apart_reopen(&a), ERR_OK);
	apart_expect(&a.d, "d", 0, apart_value(4, VALUE));
}

/* The start has opened the head for reads only. An append would leave a hole. */
static void no_value_is_appended_to_a_head_of_another_size(void **state)
{
	(void)state;
	assert_int_equal(apart_reopen(&a), ERR_OK);
	replace_head(2, 1);
	expect_damage_in(2, a.files->ops->append(a.files, 2, FRAME, T("x")));
}

static void a_short_file_is_noticed(void **state)
{
	struct disk_file *f;

	(void)state;
	for (size_t size = 0; size < 3 * FRAME; size++) {
		assert_int_equal(disk_open(fake_disk_of(a.disk), apart_path(1), DISK_WRITE, &f), ERR_OK);
		assert_int_equal(disk_resize(f, size), ERR_OK);
		disk_close(&f);
		expect_damage(apart_read(&a.d, list));
		expect_damage(apart_scrub(&a));
		expect_damage(collect());
		expect_damage(apart_reopen(&a));
		assert_true(apart_has_file(&a, 2));
		begin_again();
	}
}

static void the_scrub_finds_a_stub_that_the_ledger_does_not_count(void **state)
{
	(void)state;
	ledger_find(&a.d.kv->values.ledger, 1)->now.live = 0;
	expect_damage(apart_scrub(&a));
}

static void a_state_whose_files_are_not_at_hand_gives_no_value(void **state)
{
	(void)state;
	mem_table_set_value_files(a.d.table, NULL);
	drive_reopen(&a.d);
	assert_int_equal(apart_read(&a.d, list), ERR_DAMAGED);
}

static void append_image_frame(struct buf *frames, uint32_t *crc, struct bytes payload)
{
	*crc = crc32c(*crc, payload);
	wire_put_u32(frames, (uint32_t)payload.size);
	wire_put_u32(frames, *crc);
	buf_append(frames, payload);
}

/* Loads the head of an image, and a frame with this row for the key a. */
static enum err load_row(struct bytes row, const char *why)
{
	struct image_load *load = image_load_begin(NULL, FEATURE_LEVEL_MOST);
	struct buf frames = { 0 }, payload = { 0 };
	uint32_t crc = 0;
	enum err e;

	wire_put_u8(&payload, IMAGE_HEAD);
	image_frame_head_put(&payload, &(struct image_frame_head){ .format = IMAGE_FORMAT_REVISION,
					   .term = 1,
					   .index = 5,
					   .level = FEATURE_LEVEL_VALUE_FILES,
					   .revision = 5 });
	append_image_frame(&frames, &crc, buf_bytes(&payload));
	buf_clear(&payload);
	wire_put_u8(&payload, IMAGE_RECORD);
	image_frame_record_put(&payload, &(struct image_frame_record){ TABLE_KEYS, T("a"), row });
	append_image_frame(&frames, &crc, buf_bytes(&payload));
	e = image_load_frames(load, buf_bytes(&frames));
	assert_non_null(strstr(image_load_why(load), why));
	image_load_free(load);
	buf_free(&frames);
	buf_free(&payload);
	return e;
}

/* A stub has the share of its record, so the hash of the image would be right. */
static void an_image_with_a_stub_is_refused(void **state)
{
	struct buf stub = { 0 };
	struct bytes record;

	(void)state;
	assert_int_equal(table_get(a.d.table, TABLE_KEYS, T("a"), &stub), ERR_OK);
	record = buf_bytes(&stub);
	assert_int_equal(values_load(&a.d.kv->values, T("a"), &record), ERR_OK);
	assert_int_equal(load_row(record, ""), ERR_OK);
	assert_int_equal(load_row(buf_bytes(&stub), "a record lacks its value"), ERR_DAMAGED);
	buf_free(&stub);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(scrub_and_collector_find_any_bad_bit_and_fail_only_for_a_live_value),
		TEST(a_read_finds_a_bad_byte_in_its_value_and_needs_no_other),
		TEST(one_failed_read_is_no_damage),
		TEST(a_damaged_value_that_is_replaced_ends_only_the_scan_that_needs_it),
		TEST(a_watch_of_previous_values_does_not_stop_the_write_that_replaces_a_damaged_one),
		TEST(a_head_whose_end_is_unreadable_gets_no_more_values),
		TEST(damage_in_a_retired_file_only_shortens_the_window),
		TEST(the_window_never_gives_way_for_a_present_value),
		TEST(a_cached_read_finds_damage_too),
		TEST(a_write_that_needs_a_damaged_value_is_not_applied),
		TEST(the_scrub_does_not_believe_the_cache),
		TEST(a_sound_frame_in_the_wrong_place_is_noticed),
		TEST(a_missing_file_is_noticed),
		TEST(a_missing_head_is_noticed_even_without_live_values),
		TEST(a_start_raises_the_floor_past_a_missing_retired_file),
		TEST(a_start_outlives_a_short_file_that_lacks_only_garbage),
		TEST(a_replaced_head_is_noticed),
		TEST(an_exact_copy_of_the_head_gets_the_values_after_a_scrub),
		TEST(no_value_is_appended_to_a_head_of_another_size),
		TEST(a_short_file_is_noticed),
		TEST(the_scrub_finds_a_stub_that_the_ledger_does_not_count),
		TEST(a_state_whose_files_are_not_at_hand_gives_no_value),
		TEST(an_image_with_a_stub_is_refused),
	};

	return cmocka_run_group_tests_name("values_damage", tests, NULL, NULL);
}
