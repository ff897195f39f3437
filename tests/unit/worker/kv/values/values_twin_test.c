/* Two states get the same entries. One has value files, and nobody must be able to tell which. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/image_copy.h"
#include "tests/common/kv_apart.h"
#include "tests/common/kv_random.h"
#include "tests/common/kv_steps.h"
#include "tests/common/mem_table.h"
#include "worker/kv/hash.h"
#include "worker/kv/history/feed.h"
#include "worker/kv/history/window.h"
#include "worker/kv/image/mirror.h"
#include "worker/kv/scrub.h"
#include "worker/kv/table/overlay.h"

#define T(text) bytes_text(text)
#define NONE bytes_text("")
#define MIB ((size_t)1024 * 1024)

static struct apart a;
static struct drive plain;
static struct buf guards, steps;

static int setup(void **state)
{
	(void)state;
	apart_start(&a, 16, 8000);
	drive_start(&plain, mem_table_new());
	drive_raise(&plain, FEATURE_LEVEL_VALUE_FILES);
	window_set_limit(kv_window(a.d.kv), UINT64_MAX);
	window_set_limit(kv_window(plain.kv), UINT64_MAX);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	apart_stop(&a);
	drive_stop(&plain);
	mem_table_free(plain.table);
	buf_free(&guards);
	buf_free(&steps);
	return 0;
}

static void expect_equal_results(void)
{
	assert_true(bytes_equal(buf_bytes(&a.d.out), buf_bytes(&plain.out)));
	assert_true(hash_equal(kv_state_hash(kv_meta(a.d.kv)), kv_state_hash(kv_meta(plain.kv))));
}

static enum err write_both(void)
{
	drive_write(&plain, NONE, &guards, &steps, NULL);
	drive_command(&a.d, buf_bytes(&plain.command), true);
	expect_equal_results();
	return (enum err)a.d.result.error;
}

static enum err read_both(void)
{
	drive_read(&plain, &steps);
	buf_clear(&a.d.out);
	assert_int_equal(kv_read(a.d.kv, a.d.caller, buf_bytes(&plain.txn), &a.d.out), ERR_OK);
	expect_equal_results();
	return (enum err)plain.result.error;
}

static void write_both_randomly(struct random *r)
{
	struct buf txn = { 0 }, command = { 0 };

	if (random_below(r, 2) == 0) {
		kv_random_command(r, &command);
	} else {
		kv_random_txn(r, kv_meta(plain.kv)->revision, true, kv_meta(plain.kv)->level, &txn);
		kv_command_put(&command, &(struct kv_command){ .txn = buf_bytes(&txn) });
	}
	drive_command(&plain, buf_bytes(&command), false);
	drive_command(&a.d, buf_bytes(&command), random_below(r, 10) == 0);
	expect_equal_results();
	buf_free(&txn);
	buf_free(&command);
}

static void add_events_step(const char *prefix, uint64_t revision, uint32_t bytes)
{
	struct buf keys = { 0 }, watch = { 0 };

	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = T(prefix) });
	kv_watch_put(&watch, &(struct kv_watch){ .revision = revision,
				 .flags = WATCH_PUTS | WATCH_DELETES | WATCH_PREVIOUS,
				 .keys = buf_bytes(&keys) });
	kv_step_put(
	    &steps, &(struct kv_step){ .kind = STEP_EVENTS, .value = buf_bytes(&watch), .limit = bytes });
	buf_free(&keys);
	buf_free(&watch);
}

static void compare_a_past_revision(struct random *r)
{
	uint64_t floor = kv_floor(a.d.kv);
	uint64_t revision =
	    floor + random_below(r, 1 + random_below(r, kv_meta(a.d.kv)->revision - floor + 1));

	kv_step_put(
	    &steps, &(struct kv_step){ .kind = STEP_RANGE, .flags = KV_REVISION, .revision = revision });
	assert_int_equal(read_both(), ERR_OK);
	add_events_step(random_below(r, 2) == 0 ? "" : "b/07", revision, 3000);
	assert_int_equal(read_both(), ERR_OK);
}

static void maintain(struct random *r)
{
	const struct collector_limits limits = { 1 + (size_t)random_below(r, 4000), 50000, UINT64_MAX,
		.pressed = random_below(r, 4) == 0 };
	struct scrub_progress scrubbed;

	assert_int_equal(apart_step(&a, limits), ERR_OK);
	assert_int_equal(apart_remove(&a), ERR_OK);
	assert_int_equal(scrub_step(a.d.kv, 3000, &scrubbed), ERR_OK);
}

static void results_the_past_and_events_are_equal(void **state)
{
	struct random r = { 3 };
	uint64_t moved = 0;

	(void)state;
	overlay_set_memory(kv_overlay(a.d.kv), 8000, 1);
	for (int i = 0; i < 3000; i++) {
		write_both_randomly(&r);
		maintain(&r);
		moved += a.progress.moved_bytes;
		compare_a_past_revision(&r);
	}
	assert_true(moved > 10000 && kv_values_floor(a.d.kv) > 1000);
	apart_collect(&a, APART_ROOMY);
	apart_check(&a);
}

/* Appends the events of the next piece, moves the watch, and returns their number. Without a feed they come from the window. */
static size_t take_events(struct drive *d, const struct feed *feed, struct kv_watch *w, struct buf *seen)
{
	struct buf encoded = { 0 };
	struct kv_events piece;
	struct watch_event e;
	struct reader r;
	size_t count = 0;

	kv_watch_put(&encoded, w);
	buf_clear(&d->out);
	if (feed != NULL)
		feed_read(feed, 0, feed->count - 1, w, false, SIZE_MAX, &d->out);
	else
		apart_read(
		    d, (struct kv_step){ .kind = STEP_EVENTS, .value = buf_bytes(&encoded), .limit = 1 });
	r = reader_of(feed != NULL ? buf_bytes(&d->out) : drive_step(&d->result, 0).records);
	assert_true(kv_events_get(&r, &piece));
	w->revision = piece.revision;
	w->part = piece.part;
	for (; kv_events_next(&piece, &e); count++) {
		kv_record_put(seen, &e.record);
		if (e.previous.version > 0)
			kv_record_put(seen, &e.previous);
	}
	buf_free(&encoded);
	return count;
}

static void the_window_has_the_replaced_values_that_a_feed_lacks(void **state)
{
	struct kv_watch w = { .revision = 1, .flags = WATCH_PUTS | WATCH_DELETES | WATCH_PREVIOUS }, all;
	struct buf keys = { 0 }, want = { 0 }, seen = { 0 };
	struct feed with = { 0 }, without = { 0 };
	size_t count, fed = 0, from_window = 0;
	struct random r = { 7 };

	(void)state;
	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX });
	w.keys = buf_bytes(&keys);
	all = w;
	for (int i = 0; i < 600; i++) {
		write_both_randomly(&r);
		fake_disk_set_cold(a.disk, i % 3 == 0);
		assert_int_equal(feed_add(&with, a.d.kv, a.d.changes, i % 7 != 0), ERR_OK);
		assert_int_equal(feed_add(&without, plain.kv, plain.changes, false), ERR_OK);
	}
	count = take_events(&plain, &without, &all, &want);
	while (w.revision < with.last) {
		fed += take_events(&a.d, &with, &w, &seen);
		from_window += take_events(&a.d, NULL, &w, &seen);
	}
	assert_true(bytes_equal(buf_bytes(&seen), buf_bytes(&want)));
	assert_true(fed + from_window == count && from_window > 20 && from_window < count / 4);
	feed_free(&with);
	feed_free(&without);
	buf_free(&keys);
	buf_free(&want);
	buf_free(&seen);
}

static void images_are_equal_whatever_happens_during_the_scan(void **state)
{
	struct image_copy with, without;
	struct random r = { 4 };

	(void)state;
	for (int round = 0; round < 10; round++) {
		for (int i = 0; i < 100; i++)
			write_both_randomly(&r);
		image_copy_begin(&without, plain.kv, mem_table_new(), 1);
		image_copy_begin(&with, a.d.kv, mem_table_new(), 1);
		while (image_copy_more(&without, 1000)) {
			assert_true(image_copy_more(&with, 1000));
			for (int i = 0; i < 5; i++) {
				write_both_randomly(&r);
				maintain(&r);
			}
		}
		assert_false(image_copy_more(&with, 1000));
		assert_true(bytes_equal(buf_bytes(&with.frames), buf_bytes(&without.frames)));
		mem_table_free(image_copy_end(&with));
		mem_table_free(image_copy_end(&without));
	}
}

/* The state of `a` has just come from the plain one, and its table is durable. */
static void expect_equal_after_a_power_cut(struct random *r)
{
	fake_disk_after_power_cut(a.disk, r, 0);
	assert_int_equal(apart_reopen(&a), ERR_OK);
	assert_true(apart_ledger(&a)->count > 1);
	apart_check(&a);
	kv_range_step(&steps, NONE, NONE, 0, false);
	assert_int_equal(read_both(), ERR_OK);
	for (int i = 0; i < 100; i++)
		write_both_randomly(r);
	apart_check(&a);
}

static void write_plain_randomly(struct random *r, int count)
{
	for (int i = 0; i < count; i++) {
		buf_clear(&plain.command);
		kv_random_command(r, &plain.command);
		drive_command(&plain, buf_bytes(&plain.command), false);
	}
}

static void a_loaded_image_has_its_values_in_files(void **state)
{
	struct image_copy image;
	struct random r = { 5 };

	(void)state;
	write_plain_randomly(&r, 500);
	image_copy_begin(&image, plain.kv, mem_table_new(), 1);
	while (image_copy_more(&image, 3000))
		continue;
	apart_stop(&a);
	apart_begin(&a, 16, 2000);
	assert_int_equal(image_copy_load(&image, a.d.table, &r), ERR_OK);
	mem_table_free(image_copy_end(&image));
	expect_equal_after_a_power_cut(&r);
}

static void a_mirror_moves_values_into_files_while_entries_are_applied(void **state)
{
	struct buf batch = { 0 };
	struct random r = { 6 };

	(void)state;
	for (int round = 0; round < 5; round++) {
		struct mirror *mirror = mirror_begin(plain.kv);
		struct mirror_target target;

		apart_stop(&a);
		apart_begin(&a, 16, 2000);
		target = (struct mirror_target){ .table = a.d.table };
		assert_int_equal(mirror_target_open(&target, MIRROR_MOVES_VALUES), ERR_OK);
		write_plain_randomly(&r, 200);
		for (bool more = true; more; write_plain_randomly(&r, 3)) {
			assert_int_equal(mirror_read(mirror, 1000, &batch, &more), ERR_OK);
			assert_int_equal(mirror_write(&target, buf_bytes(&batch)), ERR_OK);
		}
		target.durable = true;
		assert_int_equal(kv_commit(plain.kv), ERR_OK);
		assert_int_equal(mirror_read_last(mirror, &batch), ERR_OK);
		assert_int_equal(mirror_write(&target, buf_bytes(&batch)), ERR_OK);
		assert_true(mirror_matches(mirror, &target));
		mirror_target_fini(&target);
		mirror_end(mirror);
		expect_equal_after_a_power_cut(&r);
	}
	buf_free(&batch);
}

/* --- limits count records, not stubs --- */

static void put_large(unsigned count, uint64_t lease)
{
	struct kv_step put = {
		.kind = STEP_PUT, .flags = KV_EXTENDED, .value = apart_value(1, MIB), .lease = lease
	};
	char key[16];

	for (unsigned i = 0; i < count; i++) {
		snprintf(key, sizeof(key), "%03u", i);
		put.key = T(key);
		kv_step_put(&steps, &put);
		assert_int_equal(write_both(), ERR_OK);
	}
}

static void repeat_step(unsigned count, struct kv_step step)
{
	while (count-- > 0)
		kv_step_put(&steps, &step);
}

static void expect_exceeded(enum err e, enum kv_bound bound)
{
	assert_int_equal(e, ERR_TOO_LARGE);
	assert_int_equal(plain.result.failed_guard, bound);
}

static void the_bytes_that_an_operation_visits_are_equal(void **state)
{
	struct kv_step keys = { .kind = STEP_RANGE, .flags = KV_KEYS_ONLY };

	(void)state;
	put_large(3, 0);
	repeat_step(85, keys);
	assert_int_equal(write_both(), ERR_OK);
	repeat_step(86, keys);
	expect_exceeded(write_both(), BOUND_VISIT_BYTES);
	repeat_step(85, keys);
	kv_delete_step(&steps, T("000"));
	expect_exceeded(write_both(), BOUND_VISIT_BYTES);
	for (int i = 0; i < 256; i++)
		kv_guard(&guards, GUARD_EXISTS, T("000"), 0);
	kv_put_step(&steps, T("k"), NONE, NONE);
	expect_exceeded(write_both(), BOUND_VISIT_BYTES);
}

static void large_past_records_count_for_the_limits_of_a_read(void **state)
{
	(void)state;
	put_large(3, 0);
	for (char key[] = "000"; key[2] < '3'; key[2]++)
		kv_put_step(&steps, T(key), T("small"), NONE);
	assert_int_equal(write_both(), ERR_OK);
	repeat_step(
	    100, (struct kv_step){ .kind = STEP_RANGE, .flags = KV_REVISION | KV_KEYS_ONLY, .revision = 4 });
	expect_exceeded(read_both(), BOUND_VISIT_BYTES);
}

static void pages_and_results_end_at_the_same_key(void **state)
{
	(void)state;
	put_large(4, 0);
	kv_range_step(&steps, NONE, NONE, 0, false);
	assert_int_equal(write_both(), ERR_OK);
	assert_int_equal(drive_step(&plain.result, 0).count, 1);
	repeat_step(1, (struct kv_step){ .kind = STEP_DELETE_RANGE, .key = T("0"), .flags = KV_PREVIOUS });
	expect_exceeded(write_both(), BOUND_RESULT);
}

static void a_lease_ends_in_the_same_parts(void **state)
{
	const struct kv_step revoke = { .kind = STEP_REVOKE, .flags = KV_EXTENDED, .lease = 7 };

	(void)state;
	repeat_step(
	    1, (struct kv_step){ .kind = STEP_GRANT, .flags = KV_EXTENDED, .lease = 7, .ttl_ms = 5000 });
	assert_int_equal(write_both(), ERR_OK);
	put_large(18, 7);
	repeat_step(1, revoke);
	assert_int_equal(write_both(), ERR_OK);
	assert_int_equal(drive_step(&plain.result, 0).count, KV_PART_BYTES_MAX / MIB);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(results_the_past_and_events_are_equal),
		TEST(the_window_has_the_replaced_values_that_a_feed_lacks),
		TEST(images_are_equal_whatever_happens_during_the_scan),
		TEST(a_loaded_image_has_its_values_in_files),
		TEST(a_mirror_moves_values_into_files_while_entries_are_applied),
		TEST(the_bytes_that_an_operation_visits_are_equal),
		TEST(large_past_records_count_for_the_limits_of_a_read),
		TEST(pages_and_results_end_at_the_same_key),
		TEST(a_lease_ends_in_the_same_parts),
	};

	return cmocka_run_group_tests_name("values_twin", tests, NULL, NULL);
}
