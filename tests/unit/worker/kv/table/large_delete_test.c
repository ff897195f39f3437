/* Deletes of ranges from the feature level on at which they may be large. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/image_copy.h"
#include "tests/common/kv_apart.h"
#include "tests/common/kv_steps.h"
#include "tests/common/mem_table.h"
#include "worker/kv/changes.h"
#include "worker/kv/hash.h"
#include "worker/kv/history/feed.h"
#include "worker/kv/history/window.h"
#include "worker/kv/state.h"

#define T(text) bytes_text(text)
#define NONE bytes_text("")
#define MIB ((size_t)1024 * 1024)
#define MANY (KV_SMALL_DELETE_KEYS_MAX + 1)

static const struct kv_step plain_put = { .kind = STEP_PUT };
static struct apart a;
static struct buf steps;
static struct feed feed;

static int setup(void **state)
{
	(void)state;
	apart_begin(&a, 128, MIB);
	feed = (struct feed){ 0 };
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	apart_stop(&a);
	buf_free(&steps);
	feed_free(&feed);
	return 0;
}

static void raise_to(unsigned level)
{
	drive_raise(&a.d, level);
	window_set_limit(kv_window(a.d.kv), UINT64_MAX);
}

static void do_without_value_files(void)
{
	mem_table_set_value_files(a.d.table, NULL);
	drive_reopen(&a.d);
}

static const char *key_of(unsigned number)
{
	static char key[16];

	snprintf(key, sizeof(key), "k%07u", number);
	return key;
}

/* Returns the last revision. */
static uint64_t put_keys(unsigned count, size_t value_bytes, struct kv_step put)
{
	for (unsigned i = 0; i < count; i++) {
		put.key = T(key_of(i));
		put.value = apart_value(i, value_bytes);
		kv_step_put(&steps, &put);
		if (i + 1 == count || i % 1000 == 999 || steps.size > MIB)
			assert_int_equal(drive_write(&a.d, NONE, NULL, &steps, NULL)->error, ERR_OK);
	}
	return a.d.result.revision;
}

static const struct kv_result *delete_all(uint8_t flags)
{
	return apart_write(
	    &a.d, (struct kv_step){ .kind = STEP_DELETE_RANGE, .key = T("k"), .flags = flags });
}

static void expect_deleted(const struct kv_result *r, unsigned count)
{
	assert_int_equal(r->error, ERR_OK);
	assert_int_equal(drive_step(r, 0).count, count);
}

static void expect_refused(const struct kv_result *r, enum kv_bound bound, uint64_t at_key)
{
	assert_int_equal(r->error, ERR_TOO_LARGE);
	assert_int_equal(r->failed_guard, bound);
	assert_int_equal(r->present, at_key);
	assert_int_equal(kv_changes_total(a.d.changes), 0);
}

static uint64_t count_rows(enum kv_table table)
{
	uint64_t count;

	assert_int_equal(table_count(a.d.table, table, NONE, NONE, &count), ERR_OK);
	return count;
}

/* --- limits; a table that makes its rows up spares the time and memory to store them --- */

static struct {
	struct table table;
	struct table_ops ops;
	unsigned count;
	size_t key_bytes;
} made_up;

static enum err get_real(struct table *t, enum kv_table table, struct bytes key, struct buf *record)
{
	(void)t;
	return table_get(a.d.table, table, key, record);
}

static enum err scan_made_up(struct table *t, enum kv_table table, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	static uint8_t key[KV_KEY_BYTES_MAX] = "k";
	struct buf record = { 0 };
	bool more = true;

	(void)t;
	if (table != TABLE_KEYS)
		return table_scan(a.d.table, table, from, visit, arg);
	record_put(&record, &(struct record){ .create = 1, .modify = 1, .version = 1, .value = T("v") });
	for (unsigned i = 0; more && i < made_up.count; i++) {
		for (int byte = 0; byte < 3; byte++)
			key[3 - byte] = (uint8_t)(i >> 8 * byte);
		more = visit(arg, bytes_of(key, made_up.key_bytes), buf_bytes(&record));
	}
	buf_free(&record);
	return ERR_OK;
}

/* Computes the result and the changes, and does not write them. */
static const struct kv_result *delete_made_up(unsigned count, size_t key_bytes)
{
	struct reader r;
	struct kv *kv;

	made_up.ops = (struct table_ops){ .get = get_real, .scan = scan_made_up };
	made_up.table.ops = &made_up.ops;
	made_up.count = count;
	made_up.key_bytes = key_bytes;
	assert_int_equal(delete_all(0)->error, ERR_OK);
	assert_int_equal(kv_open(&kv, &made_up.table), ERR_OK);
	buf_clear(&a.d.out);
	assert_int_equal(kv_apply_command(kv, kv_meta(kv)->applied_index + 1, 0, buf_bytes(&a.d.command),
			     a.d.changes, &a.d.out),
	    ERR_OK);
	kv_close(kv);
	r = reader_of(buf_bytes(&a.d.out));
	assert_true(kv_result_get(&r, &a.d.result));
	return &a.d.result;
}

/* These two take seconds and much memory with the sanitizers, and reach no other code than the smaller ones. */
#ifndef __SANITIZE_ADDRESS__
static void a_million_keys_pass_and_one_more_is_refused(void **state)
{
	(void)state;
	raise_to(FEATURE_LEVEL_LARGE_DELETES);
	expect_deleted(delete_made_up(1000000, 4), 1000000);
	assert_int_equal(kv_changes_total(a.d.changes), 1000000);
	assert_int_equal(kv_changes_count(a.d.changes), KV_LISTED_DEFAULT);
	expect_refused(delete_made_up(1000001, 4), BOUND_DELETE_KEYS, 1000001);
}

static void long_keys_are_limited_by_their_bytes(void **state)
{
	const unsigned most = KV_DELETE_BYTES_MAX / (KV_KEY_BYTES_MAX + 7); /* a record without its value */

	(void)state;
	raise_to(FEATURE_LEVEL_LARGE_DELETES);
	expect_refused(delete_made_up(most + 5, KV_KEY_BYTES_MAX), BOUND_DELETE_KEY_BYTES, most + 1);
}
#endif

static void lower_levels_keep_their_limit_of_keys(void **state)
{
	(void)state;
	for (unsigned level = 1; level < FEATURE_LEVEL_LARGE_DELETES; level++) {
		raise_to(level);
		expect_deleted(delete_made_up(10000, 4), 10000);
		expect_refused(delete_made_up(10001, 4), BOUND_DELETE_KEYS, 10001);
	}
}

static void values_count_only_below_the_level(void **state)
{
	(void)state;
	raise_to(FEATURE_LEVEL_LARGE_DELETES - 1);
	put_keys(17, MIB, plain_put);
	expect_refused(delete_all(0), BOUND_DELETE_BYTES, 16);
	raise_to(FEATURE_LEVEL_LARGE_DELETES);
	expect_deleted(delete_all(0), 17);
	apart_check(&a);
}

static const struct kv_result *delete_and_repeat(enum kv_step_kind kind, unsigned times)
{
	kv_delete_prefix_step(&steps, T("k"));
	while (times-- > 0)
		kv_step_put(&steps, &(struct kv_step){ .kind = (uint8_t)kind, .key = T("k") });
	return drive_write(&a.d, NONE, NULL, &steps, NULL);
}

/* Each such step passes all deleted keys again. With a million of them, one entry would keep every node busy for minutes. */
static void steps_after_a_delete_cannot_pass_its_keys_without_end(void **state)
{
	(void)state;
	raise_to(FEATURE_LEVEL_LARGE_DELETES);
	put_keys(MANY, 0, plain_put);
	expect_refused(delete_and_repeat(STEP_DELETE_RANGE, 10), BOUND_VISITS, 0);
	expect_refused(delete_and_repeat(STEP_COUNT, KV_TXN_STEPS_MAX - 1), BOUND_VISITS, 0);
	expect_deleted(delete_and_repeat(STEP_COUNT, 100), MANY);
	assert_int_equal(drive_step(&a.d.result, 100).count, 0);
}

/* --- what goes with the keys --- */

static void keys_leave_their_leases_and_deadlines(void **state)
{
	const struct kv_step grant = { .kind = STEP_GRANT, .flags = KV_EXTENDED, .lease = 7, .ttl_ms = 5000 };
	uint64_t rows;

	(void)state;
	raise_to(FEATURE_LEVEL_LARGE_DELETES);
	assert_int_equal(apart_write(&a.d, grant)->error, ERR_OK);
	rows = count_rows(TABLE_LEASES);
	put_keys(MANY, 130, (struct kv_step){ .kind = STEP_PUT, .flags = KV_EXTENDED, .lease = 7 });
	put_keys(MANY / 2, 130, (struct kv_step){ .kind = STEP_PUT, .flags = KV_EXTENDED, .ttl_ms = 5000 });
	assert_true(count_rows(TABLE_LEASES) >= rows + MANY);
	expect_deleted(delete_all(0), MANY);
	assert_int_equal(count_rows(TABLE_LEASES), rows);
	assert_int_equal(count_rows(TABLE_KEYS), 0);
	apart_check(&a);
}

static void previous_records_are_told_as_far_as_a_result_may_go(void **state)
{
	struct kv_record record;
	struct reader r;

	(void)state;
	raise_to(FEATURE_LEVEL_LARGE_DELETES);
	put_keys(MANY, 130, plain_put);
	expect_deleted(delete_all(KV_PREVIOUS), MANY);
	r = reader_of(drive_step(&a.d.result, 0).records);
	for (unsigned i = 0; i < MANY; i++)
		assert_true(kv_record_get(&r, &record) && bytes_equal(record.value, apart_value(i, 130)));
	assert_true(reader_done(&r));
	put_keys(12, MIB, plain_put);
	expect_refused(delete_all(KV_PREVIOUS), BOUND_RESULT, 0);
	assert_in_range(a.d.out.cap, 0, 2 * KV_RESULT_BYTES_MAX);
}

/* Follows the deletions of the last revision, and returns how many came before the source had no more. */
static unsigned watch_deletions(bool from_feed, uint8_t flags, size_t value_bytes)
{
	struct kv_watch w = { .revision = kv_meta(a.d.kv)->revision - 1, .flags = WATCH_DELETES | flags };
	struct buf keys = { 0 }, encoded = { 0 };
	unsigned count = 0, before;

	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = T("k") });
	w.keys = buf_bytes(&keys);
	do {
		struct kv_step step = { .kind = STEP_EVENTS, .limit = 200000 };
		struct watch_event e;
		struct kv_events piece;
		struct reader r;

		buf_clear(&encoded);
		buf_clear(&a.d.out);
		kv_watch_put(&encoded, &w);
		step.value = buf_bytes(&encoded);
		if (from_feed)
			feed_read(&feed, 0, feed.count - 1, &w, false, step.limit, &a.d.out);
		else
			assert_int_equal(apart_read(&a.d, step), ERR_OK);
		r = reader_of(from_feed ? buf_bytes(&a.d.out) : drive_step(&a.d.result, 0).records);
		assert_true(kv_events_get(&r, &piece));
		w.revision = piece.revision;
		w.part = piece.part;
		for (before = count; kv_events_next(&piece, &e); count++) {
			assert_true(bytes_equal(e.record.key, T(key_of(count))) && e.record.version == 0);
			assert_true(
			    flags == 0 || bytes_equal(e.previous.value, apart_value(count, value_bytes)));
		}
	} while (count > before);
	buf_free(&keys);
	buf_free(&encoded);
	return count;
}

static void watches_get_every_deletion_of_one_revision(void **state)
{
	uint64_t before;

	(void)state;
	raise_to(FEATURE_LEVEL_LARGE_DELETES);
	before = put_keys(MANY, 1000, plain_put);
	expect_deleted(delete_all(0), MANY);
	assert_int_equal(a.d.result.revision, before + 1);
	assert_in_range(a.d.changes->bytes.size, 1, MANY * 64);
	assert_int_equal(feed_add(&feed, a.d.kv, a.d.changes, true), ERR_OK);
	assert_int_equal(watch_deletions(true, 0, 0), MANY);
	assert_in_range(watch_deletions(true, WATCH_PREVIOUS, 1000), 1, MANY - 1);
	assert_int_equal(watch_deletions(false, WATCH_PREVIOUS, 1000), MANY);
	apart_expect(&a.d, key_of(MANY - 1), before, apart_value(MANY - 1, 1000));
}

static void a_delete_that_the_disk_has_no_room_for_is_refused(void **state)
{
	(void)state;
	raise_to(FEATURE_LEVEL_LARGE_DELETES);
	put_keys(MANY, 1, plain_put);
	a.d.room = (uint64_t)MANY * KV_DELETE_ROW_ROOM;
	expect_refused(delete_all(0), BOUND_DELETE_ROOM, MANY);
	a.d.room *= 2;
	expect_deleted(delete_all(0), MANY);
	/* Earlier levels take this one on any disk. */
	a.d.room = 1;
	put_keys(MANY - 1, 1, plain_put);
	expect_deleted(delete_all(0), MANY - 1);
}

static void earlier_levels_know_no_room(void **state)
{
	(void)state;
	raise_to(FEATURE_LEVEL_LARGE_DELETES - 1);
	a.d.room = 1;
	assert_int_equal(delete_all(0)->error, ERR_BAD_REQUEST);
}

/* Returns how many changes the piece has passed. */
static uint64_t expect_piece(struct kv_watch *watch)
{
	struct buf encoded = { 0 };
	struct watch_event event;
	struct kv_events piece;
	struct reader r;
	uint32_t number = watch->part;

	kv_watch_put(&encoded, watch);
	assert_int_equal(
	    apart_read(
		&a.d, (struct kv_step){ .kind = STEP_EVENTS, .value = buf_bytes(&encoded), .limit = 4096 }),
	    ERR_OK);
	r = reader_of(drive_step(&a.d.result, 0).records);
	assert_true(kv_events_get(&r, &piece));
	while (kv_events_next(&piece, &event))
		assert_true(bytes_equal(event.record.key, T(key_of(number++))));
	assert_int_equal(number, piece.part != 0 ? piece.part : MANY);
	watch->revision = piece.revision;
	watch->part = piece.part;
	buf_free(&encoded);
	return a.d.kv->view.undos;
}

static void a_watch_does_not_search_a_large_revision_again_for_each_piece(void **state)
{
	struct kv_watch watch = { .flags = WATCH_DELETES }, slow;
	struct buf keys = { 0 };
	uint64_t passed = 0;

	(void)state;
	raise_to(FEATURE_LEVEL_LARGE_DELETES);
	watch.revision = put_keys(MANY, 1, plain_put);
	expect_deleted(delete_all(0), MANY);
	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = T("k") });
	watch.keys = buf_bytes(&keys);
	slow = watch;
	for (unsigned i = 0; i == 0 || watch.part != 0; i++) {
		passed += expect_piece(&watch);
		if (i % 3 == 2)
			expect_piece(&slow);
	}
	assert_in_range(passed, MANY, 3 * MANY);
	buf_free(&keys);
}

static void a_feed_asks_the_device_for_no_more_than_it_can_hold(void **state)
{
	(void)state;
	raise_to(FEATURE_LEVEL_LARGE_DELETES);
	put_keys(24, MIB, plain_put);
	expect_deleted(delete_all(0), 24);
	fake_disk_set_cold(a.disk, true);
	assert_int_equal(feed_add(&feed, a.d.kv, a.d.changes, true), ERR_OK);
	assert_in_range(a.d.kv->values.misses, 1, 8);
}

/* The window cannot keep them either. The scan must get the whole records all the same. */
static void a_state_without_value_files_does_not_load_all_values(void **state)
{
	struct table *loaded = mem_table_new();
	struct image_copy image;
	struct kv_hash want;

	(void)state;
	do_without_value_files();
	raise_to(FEATURE_LEVEL_LARGE_DELETES);
	window_set_limit(kv_window(a.d.kv), 16 * MIB);
	put_keys(24, MIB, plain_put);
	want = kv_meta(a.d.kv)->hash;
	image_copy_begin(&image, a.d.kv, mem_table_new(), 1);
	assert_true(image_copy_more(&image, MIB));
	expect_deleted(delete_all(0), 24);
	assert_in_range(a.d.changes->bytes.size + blob_bytes(a.d.changes->revision).size, 1, 4096);
	drive_check_hash(&a.d);
	assert_int_equal(kv_floor(a.d.kv), kv_meta(a.d.kv)->revision);
	assert_int_equal(feed_add(&feed, a.d.kv, a.d.changes, true), ERR_OK);
	assert_int_equal(watch_deletions(true, 0, 0), 24);
	while (image_copy_more(&image, MIB))
		continue;
	assert_int_equal(image_copy_load(&image, loaded, NULL), ERR_OK);
	assert_true(hash_equal(drive_hash(loaded), want));
	mem_table_free(image_copy_end(&image));
	mem_table_free(loaded);
}

/* One delete meets a stub, whole rows, a deleted range and records that only the entry has. */
static void values_of_the_same_entry_are_deleted_too(void **state)
{
	(void)state;
	raise_to(FEATURE_LEVEL_LARGE_DELETES - 1);
	put_keys(20, MIB, plain_put);
	raise_to(FEATURE_LEVEL_LARGE_DELETES);
	put_keys(1, 1000, plain_put);
	kv_put_step(&steps, T(key_of(19)), apart_value(1, 1000), NONE);
	kv_put_step(&steps, T(key_of(20)), apart_value(2, 1000), NONE);
	kv_delete_prefix_step(&steps, T("k"));
	kv_put_step(&steps, T(key_of(18)), apart_value(3, 1000), NONE);
	assert_int_equal(drive_write(&a.d, NONE, NULL, &steps, NULL)->error, ERR_OK);
	assert_int_equal(count_rows(TABLE_KEYS), 1);
	apart_expect(&a.d, key_of(18), 0, apart_value(3, 1000));
	apart_check(&a);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
#ifndef __SANITIZE_ADDRESS__
		TEST(a_million_keys_pass_and_one_more_is_refused),
		TEST(long_keys_are_limited_by_their_bytes),
#endif
		TEST(lower_levels_keep_their_limit_of_keys),
		TEST(values_count_only_below_the_level),
		TEST(steps_after_a_delete_cannot_pass_its_keys_without_end),
		TEST(keys_leave_their_leases_and_deadlines),
		TEST(previous_records_are_told_as_far_as_a_result_may_go),
		TEST(a_delete_that_the_disk_has_no_room_for_is_refused),
		TEST(earlier_levels_know_no_room),
		TEST(a_watch_does_not_search_a_large_revision_again_for_each_piece),
		TEST(a_feed_asks_the_device_for_no_more_than_it_can_hold),
		TEST(watches_get_every_deletion_of_one_revision),
		TEST(a_state_without_value_files_does_not_load_all_values),
		TEST(values_of_the_same_entry_are_deleted_too),
	};

	return cmocka_run_group_tests_name("large_delete", tests, NULL, NULL);
}
