/* A state that came by an image fetches the past of the one that has made it. The two put different values into files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/image_copy.h"
#include "tests/common/kv_apart.h"
#include "tests/common/kv_random.h"
#include "tests/common/mem_table.h"
#include "worker/kv/values/blanker.h"
#include "worker/kv/history/backfill.h"
#include "worker/kv/history/floor.h"
#include "worker/kv/history/window.h"
#include "worker/replica/state/segment_files.h"
#include "worker/replica/state/window_dir.h"

#define MEMORY ((uint64_t)256 * 1024) /* so a segment has 4 KiB of revisions */
#define EPOCH_MS UINT64_C(1800000000000)
#define VALUE 300

static const struct window_owner owner = { 7, 8 };
static struct apart old, young;
static struct segment_files segments;
static struct backfill_limits limits;
static struct window_position from;

static int setup(void **state)
{
	(void)state;
	apart_start(&old, 16, 8000);
	drive_raise(&old.d, FEATURE_LEVEL_BACKFILL);
	window_set_limit(kv_window(old.d.kv), UINT64_MAX);
	apart_begin(&young, 40, 2000);
	assert_int_equal(window_dir_make(fake_disk_of(young.disk)), ERR_OK);
	segment_files_init(&segments, fake_disk_of(young.disk));
	limits = (struct backfill_limits){ .disk_bytes = UINT64_MAX };
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	segment_files_close(&segments);
	apart_stop(&old);
	apart_stop(&young);
	return 0;
}

static void restart_young(void)
{
	assert_int_equal(apart_reopen(&young), ERR_OK);
	window_set_limit(kv_window(young.d.kv), MEMORY);
	assert_int_equal(segment_files_load(&segments, owner, kv_window(young.d.kv)), ERR_OK);
}

static void copy_by_image(void)
{
	struct image_copy copy;

	image_copy_begin(&copy, old.d.kv, mem_table_new(), owner.cluster);
	while (image_copy_more(&copy, SIZE_MAX))
		continue;
	assert_int_equal(image_copy_load(&copy, young.d.table, NULL), ERR_OK);
	mem_table_free(image_copy_end(&copy));
	restart_young();
	assert_int_equal(kv_confirm(young.d.kv), ERR_OK);
}

/* Makes the revisions 2 to `newest`, which replace one key, and copies the state. A revision's log time is its number. */
static void overwrite_and_copy(uint64_t newest)
{
	for (old.d.time_ms = 2; old.d.time_ms <= newest; old.d.time_ms++) {
		old.d.wall_ms = EPOCH_MS + old.d.time_ms;
		assert_int_equal(apart_put(&old.d, "k", old.d.time_ms, VALUE), old.d.time_ms);
	}
	copy_by_image();
	young.d.time_ms = old.d.time_ms;
	young.d.wall_ms = old.d.wall_ms;
}

static enum backfill_need plan(void)
{
	enum backfill_need need;

	assert_int_equal(backfill_plan(young.d.kv, &limits, &need, &from), ERR_OK);
	return need;
}

static enum err read_excerpts(struct drive *d, uint32_t bytes)
{
	struct buf position = { 0 };
	enum err e;

	window_position_put(&position, &from);
	e = apart_read(
	    d, (struct kv_step){ .kind = STEP_EXCERPTS, .value = buf_bytes(&position), .limit = bytes });
	buf_free(&position);
	return e;
}

static enum err add_piece(uint32_t bytes)
{
	enum err e = read_excerpts(&old.d, bytes);

	return e != ERR_OK ? e : backfill_add(young.d.kv, &limits, drive_step(&old.d.result, 0).records);
}

static struct segment *write_sealed(void)
{
	struct segment_draft draft = { 0 };
	struct segment *s;

	assert_int_equal(kv_commit(young.d.kv), ERR_OK);
	assert_true(backfill_has_draft(young.d.kv));
	backfill_draft(young.d.kv, &draft);
	assert_int_equal(segment_files_write(fake_disk_of(young.disk), &draft, owner, &s), ERR_OK);
	segment_draft_clear(&draft);
	return s;
}

static bool offer(struct segment *s)
{
	bool can;

	assert_int_equal(backfill_can_adopt(young.d.kv, &can), ERR_OK);
	if (can) {
		assert_int_equal(segment_files_name(&segments, s), ERR_OK);
		backfill_adopt(young.d.kv, s);
	} else {
		segment_files_discard(&segments, s);
	}
	backfill_end_draft(young.d.kv);
	return can;
}

/* False: it has come to an end. */
static bool fetch_once(uint32_t bytes)
{
	if (plan() == BACKFILL_EXCERPTS && add_piece(bytes) == ERR_OK)
		return true;
	backfill_seal(young.d.kv);
	return plan() == BACKFILL_SEGMENT && offer(write_sealed());
}

/* Returns the floor. */
static uint64_t fetch_all(void)
{
	while (fetch_once(1000))
		apart_collect(&young, APART_ROOMY);
	return kv_floor(young.d.kv);
}

static void expect_overwrites_from(uint64_t floor, uint64_t newest)
{
	for (uint64_t revision = floor > 2 ? floor : 2; revision <= newest; revision++) {
		apart_expect(&young.d, "k", revision, apart_value(revision, VALUE));
		assert_int_equal(window_wall_ms(kv_window(young.d.kv), revision), EPOCH_MS + revision);
	}
}

/* --- what is fetched --- */

static void write_randomly(struct random *r, bool on_both)
{
	struct buf command = { 0 };

	kv_random_command(r, &command);
	drive_command(&old.d, buf_bytes(&command), true);
	if (on_both)
		drive_command(&young.d, buf_bytes(&command), random_below(r, 4) == 0);
	buf_free(&command);
}

static void expect_equal_reads(struct kv_step s)
{
	assert_int_equal(apart_read(&old.d, s), ERR_OK);
	assert_int_equal(apart_read(&young.d, s), ERR_OK);
	assert_true(bytes_equal(buf_bytes(&old.d.out), buf_bytes(&young.d.out)));
}

static void expect_equal_pasts(uint64_t revision)
{
	struct buf keys = { 0 }, watch = { 0 };

	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX });
	kv_watch_put(&watch, &(struct kv_watch){ .revision = revision,
				 .flags = WATCH_PUTS | WATCH_DELETES | WATCH_PREVIOUS,
				 .keys = buf_bytes(&keys) });
	expect_equal_reads(
	    (struct kv_step){ .kind = STEP_RANGE, .flags = KV_REVISION, .revision = revision });
	expect_equal_reads(
	    (struct kv_step){ .kind = STEP_COUNT, .flags = KV_REVISION, .revision = revision });
	expect_equal_reads((struct kv_step){ .kind = STEP_EVENTS, .value = buf_bytes(&watch), .limit = 1 });
	buf_free(&keys);
	buf_free(&watch);
}

static void the_fetched_past_equals_the_original_whatever_is_written_meanwhile(void **state)
{
	struct random r = { 5 };

	(void)state;
	while (kv_meta(old.d.kv)->revision < 400)
		write_randomly(&r, false);
	copy_by_image();
	while (fetch_once(1 + (uint32_t)random_below(&r, 1500))) {
		write_randomly(&r, true);
		assert_int_equal(apart_step(&young, APART_ROOMY), ERR_OK);
		assert_int_equal(apart_remove(&young), ERR_OK);
	}
	assert_true(plan() == BACKFILL_NOTHING && kv_floor(young.d.kv) == 1);
	apart_collect(&young, APART_ROOMY);
	for (uint64_t revision = 1; revision < kv_meta(old.d.kv)->revision; revision++)
		expect_equal_pasts(revision);
	apart_check(&young);
}

static void a_large_revision_comes_in_pieces_and_its_values_go_to_files(void **state)
{
	char key[16];
	unsigned pieces = 0;

	(void)state;
	for (int i = 0; i < 200; i++) {
		snprintf(key, sizeof(key), "k%03d", i);
		apart_put(&old.d, key, (uint64_t)i, 3000);
	}
	apart_write(&old.d, (struct kv_step){ .kind = STEP_DELETE_RANGE, .key = bytes_text("k") });
	copy_by_image();
	for (; kv_floor(young.d.kv) > 201; pieces++)
		assert_true(fetch_once(10000));
	assert_true(pieces > 40 && window_extent(kv_window(young.d.kv)).archive_bytes < 100000);
	apart_collect(&young, APART_ROOMY);
	expect_equal_pasts(201);
}

static void a_restart_keeps_what_is_adopted_and_the_rest_comes_again(void **state)
{
	uint64_t floor;

	(void)state;
	overwrite_and_copy(300);
	while (kv_floor(young.d.kv) == 300)
		assert_true(fetch_once(1000));
	floor = kv_floor(young.d.kv);
	for (int i = 0; i < 8; i++)
		assert_true(fetch_once(1000));
	apart_collect(&young, APART_ROOMY);
	restart_young();
	apart_collect(&young, APART_ROOMY);
	assert_int_equal(kv_floor(young.d.kv), floor);
	assert_int_equal(fetch_all(), 1);
	expect_overwrites_from(1, 300);
	/* All of it goes when the window has passed it. */
	apart_put(&young.d, "other", 1, 1);
	window_drop_below(kv_window(young.d.kv), 302);
	apart_collect(&young, APART_ROOMY);
	assert_int_equal(young.progress.usage.retired, 0);
	apart_check(&young);
}

static void a_purge_blanks_no_value_that_the_window_gets_later(void **state)
{
	struct blanker_limits all = { 300, SIZE_MAX / 2, UINT64_MAX };
	struct blanker_progress progress = { 0 };

	(void)state;
	overwrite_and_copy(300);
	assert_true(fetch_once(1000) && kv_floor(young.d.kv) == 300);
	while (progress.phase != BLANKER_FINISHED) {
		assert_int_equal(blanker_step(young.d.kv, &all, &progress), ERR_OK);
		assert_true(!progress.waits && progress.trouble == ERR_OK && kv_commit(young.d.kv) == ERR_OK);
	}
	assert_int_equal(blanker_end(young.d.kv), ERR_OK);
	assert_int_equal(fetch_all(), 1);
	expect_overwrites_from(1, 300);
}

static void times_reach_across_the_image_also_if_later_revisions_are_archived(void **state)
{
	struct segment_draft draft = { 0 };
	struct segment *s;

	(void)state;
	overwrite_and_copy(20);
	for (; !window_draft_segment(kv_window(young.d.kv), &draft); young.d.time_ms++) {
		young.d.wall_ms = EPOCH_MS + young.d.time_ms;
		apart_put(&young.d, "k", young.d.time_ms, VALUE);
	}
	assert_int_equal(segment_files_write(fake_disk_of(young.disk), &draft, owner, &s), ERR_OK);
	assert_int_equal(segment_files_adopt(&segments, s, kv_window(young.d.kv)), ERR_OK);
	assert_int_equal(fetch_all(), 1);
	expect_overwrites_from(1, young.d.time_ms - 1);
	segment_draft_clear(&draft);
}

/* Adopts a segment from a member whose times are later than those of `old`. */
static void fetch_with_later_times(void)
{
	struct window_excerpt x;
	struct buf later = { 0 };

	assert_int_equal(plan(), BACKFILL_EXCERPTS);
	assert_int_equal(read_excerpts(&old.d, 2000), ERR_OK);
	for (struct reader r = reader_of(drive_step(&old.d.result, 0).records);
	    r.left > 0 && window_excerpt_get(&r, &x);) {
		x.wall_ms += 1000;
		x.base_wall_ms += x.base_wall_ms != 0 ? 1000 : 0;
		window_excerpt_put(&later, &x);
	}
	assert_int_equal(backfill_add(young.d.kv, &limits, buf_bytes(&later)), ERR_OK);
	backfill_seal(young.d.kv);
	assert_true(offer(write_sealed()));
	buf_free(&later);
}

static void times_that_fall_between_two_members_make_the_earlier_ones_unknown(void **state)
{
	const struct window *w;
	uint64_t seam;

	(void)state;
	overwrite_and_copy(300);
	while ((seam = kv_floor(young.d.kv)) == 300)
		assert_true(fetch_once(1000));
	fetch_with_later_times();
	w = kv_window(young.d.kv);
	assert_true(kv_floor(young.d.kv) < seam);
	assert_int_equal(window_timed_from(w), seam + 1);
	assert_int_equal(window_revision_at(w, EPOCH_MS + seam + 1), seam + 1);
}

static void a_segment_waits_for_the_commit_of_its_values(void **state)
{
	(void)state;
	overwrite_and_copy(5);
	assert_true(plan() == BACKFILL_EXCERPTS && add_piece(10000) == ERR_OK && plan() == BACKFILL_SEGMENT);
	assert_false(backfill_has_draft(young.d.kv));
	assert_true(offer(write_sealed()));
	expect_overwrites_from(1, 5);
}

/* --- where it ends --- */

static void compact_young(uint64_t revision)
{
	apart_write(
	    &young.d, (struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = revision });
}

static void it_ends_at_a_compaction_that_the_other_has_not_applied(void **state)
{
	(void)state;
	overwrite_and_copy(100);
	compact_young(60);
	fetch_all();
	assert_true(window_extent(kv_window(young.d.kv)).base == 60 && plan() == BACKFILL_NOTHING);
	expect_overwrites_from(60, 100);
}

static void a_compaction_ends_a_segment_that_is_being_written(void **state)
{
	struct segment *s;

	(void)state;
	overwrite_and_copy(10);
	assert_true(plan() == BACKFILL_EXCERPTS && add_piece(10000) == ERR_OK && plan() == BACKFILL_SEGMENT);
	s = write_sealed();
	compact_young(7);
	assert_false(offer(s));
	fetch_all();
	assert_int_equal(window_extent(kv_window(young.d.kv)).base, 7);
}

static void a_window_that_has_become_shorter_takes_no_segment(void **state)
{
	struct segment *s;

	(void)state;
	overwrite_and_copy(10);
	assert_true(plan() == BACKFILL_EXCERPTS && add_piece(10000) == ERR_OK && plan() == BACKFILL_SEGMENT);
	s = write_sealed();
	window_reset(kv_window(young.d.kv), apart_put(&young.d, "k", 11, VALUE));
	assert_false(offer(s));
}

static void it_ends_at_the_age_and_does_not_bring_back_what_has_aged(void **state)
{
	bool has_risen;

	(void)state;
	overwrite_and_copy(100);
	limits.time_ms = 41;
	assert_int_equal(fetch_all(), 40);
	assert_true(floor_drop_older(young.d.kv, 1000, &has_risen) == ERR_OK && has_risen);
	limits.time_ms = 0;
	assert_true(fetch_all() == 100 && plan() == BACKFILL_NOTHING);
}

static void it_leaves_a_part_of_the_disk_space_free(void **state)
{
	uint64_t floor;

	(void)state;
	overwrite_and_copy(600);
	limits.disk_bytes = 100000;
	floor = fetch_all();
	assert_true(floor > 1 && plan() == BACKFILL_ROOM);
	assert_in_range(young.progress.usage.retired + young.progress.archive_bytes, 87500, 100000);
	expect_overwrites_from(floor, 600);
}

static void the_fetched_past_gives_way_a_segment_at_a_time_whatever_was_written_meanwhile(void **state)
{
	struct collector_limits tight = APART_ROOMY;
	uint64_t floor;

	(void)state;
	overwrite_and_copy(600);
	limits.disk_bytes = tight.retired_bytes = 200000;
	while (fetch_once(1000)) {
		apart_put(&young.d, "hot", 1, 50);
		apart_collect(&young, tight);
	}
	for (floor = kv_floor(young.d.kv); kv_floor(young.d.kv) == floor; apart_collect(&young, tight))
		apart_put(&young.d, "hot", 1, VALUE);
	assert_in_range(kv_floor(young.d.kv), floor, floor + 100);
	expect_overwrites_from(kv_floor(young.d.kv), 600);
}

static void delete_many_and_copy(void)
{
	char key[600];

	for (int i = 0; i < 600; i++) {
		snprintf(key, sizeof(key), "k%0500d", i);
		apart_put(&old.d, key, 1, VALUE);
	}
	apart_write(&old.d, (struct kv_step){ .kind = STEP_DELETE_RANGE, .key = bytes_text("k") });
	copy_by_image();
}

static void expect_given_up(void)
{
	assert_true(fetch_all() == 602 && plan() == BACKFILL_NOTHING);
	apart_collect(&young, APART_ROOMY);
	assert_true(young.progress.usage.all == 0 && plan() == BACKFILL_NOTHING);
}

static void a_revision_beyond_the_memory_is_tried_once_and_leaves_nothing(void **state)
{
	(void)state;
	delete_many_and_copy();
	expect_given_up();
}

static void a_revision_beyond_the_disk_space_is_tried_twice_and_leaves_nothing(void **state)
{
	(void)state;
	delete_many_and_copy();
	limits.disk_bytes = 50000;
	fetch_all();
	apart_collect(&young, APART_ROOMY);
	assert_int_equal(plan(), BACKFILL_EXCERPTS);
	expect_given_up();
}

static void it_ends_at_the_floor_of_the_other(void **state)
{
	(void)state;
	overwrite_and_copy(100);
	window_drop_below(kv_window(old.d.kv), 31);
	assert_int_equal(fetch_all(), 30);
	assert_true(read_excerpts(&old.d, 1000) == ERR_COMPACTED && old.d.result.present == 30);
	from.revision = 101;
	assert_int_equal(read_excerpts(&old.d, 1000), ERR_FUTURE);
	from = (struct window_position){ 100, 1 };
	assert_true(read_excerpts(&old.d, 1000) == ERR_COMPACTED && old.d.result.error == ERR_COMPACTED);
}

/* --- what another member may send --- */

static enum err add_change(struct window_excerpt x, struct bytes old_record)
{
	struct buf changes = { 0 }, excerpt = { 0 };
	enum err e;

	window_change_put(
	    &changes, &(struct window_change){ .key = bytes_text("k"), .old_record = old_record });
	x.changes = buf_bytes(&changes);
	window_excerpt_put(&excerpt, &x);
	backfill_cancel(young.d.kv);
	assert_int_equal(plan(), BACKFILL_EXCERPTS);
	e = backfill_add(young.d.kv, &limits, buf_bytes(&excerpt));
	buf_free(&changes);
	buf_free(&excerpt);
	return e;
}

static void it_takes_no_stub_no_later_record_and_no_other_revision(void **state)
{
	const struct window_excerpt due = { .revision = 10 };
	struct buf record = { 0 }, later = { 0 }, stub = { 0 };

	(void)state;
	overwrite_and_copy(10);
	record_put(&record, &(struct record){ .create = 2, .modify = 9, .version = 8 });
	record_put(&later, &(struct record){ .create = 2, .modify = 11, .version = 8 });
	stub_put(&stub, &(struct stub){ .place = apart_stub(&young, "k").place, .head = buf_bytes(&record) });
	assert_int_equal(add_change(due, buf_bytes(&record)), ERR_OK);
	assert_int_equal(add_change(due, buf_bytes(&stub)), ERR_BAD_REQUEST);
	assert_int_equal(add_change(due, buf_bytes(&later)), ERR_BAD_REQUEST);
	assert_int_equal(add_change(due, bytes_text("\377")), ERR_BAD_REQUEST);
	assert_int_equal(
	    add_change((struct window_excerpt){ .revision = 9 }, buf_bytes(&record)), ERR_BAD_REQUEST);
	assert_int_equal(add_change((struct window_excerpt){ .revision = 10, .part = 1 }, buf_bytes(&record)),
	    ERR_BAD_REQUEST);
	buf_free(&record);
	buf_free(&later);
	buf_free(&stub);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_fetched_past_equals_the_original_whatever_is_written_meanwhile),
		TEST(a_large_revision_comes_in_pieces_and_its_values_go_to_files),
		TEST(a_restart_keeps_what_is_adopted_and_the_rest_comes_again),
		TEST(a_purge_blanks_no_value_that_the_window_gets_later),
		TEST(times_that_fall_between_two_members_make_the_earlier_ones_unknown),
		TEST(times_reach_across_the_image_also_if_later_revisions_are_archived),
		TEST(a_segment_waits_for_the_commit_of_its_values),
		TEST(it_ends_at_a_compaction_that_the_other_has_not_applied),
		TEST(a_compaction_ends_a_segment_that_is_being_written),
		TEST(a_window_that_has_become_shorter_takes_no_segment),
		TEST(it_ends_at_the_age_and_does_not_bring_back_what_has_aged),
		TEST(it_leaves_a_part_of_the_disk_space_free),
		TEST(the_fetched_past_gives_way_a_segment_at_a_time_whatever_was_written_meanwhile),
		TEST(a_revision_beyond_the_memory_is_tried_once_and_leaves_nothing),
		TEST(a_revision_beyond_the_disk_space_is_tried_twice_and_leaves_nothing),
		TEST(it_ends_at_the_floor_of_the_other),
		TEST(it_takes_no_stub_no_later_record_and_no_other_revision),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
