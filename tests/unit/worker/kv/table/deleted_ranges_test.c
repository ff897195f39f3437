/*
 * A state machine that deletes by ranges and removes in steps, beside one that lists every key and removes it at once. Nobody may
 * be able to tell them apart. And what a large delete costs.
 */
#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/image_copy.h"
#include "tests/common/kv_apart.h"
#include "tests/common/kv_steps.h"
#include "tests/common/mem_table.h"
#include "worker/kv/hash.h"
#include "worker/kv/history/feed.h"
#include "worker/kv/history/segment.h"
#include "worker/kv/state.h"
#include "worker/kv/txn/allowance.h"
#include "worker/kv/values/value_frame.h"

#define MIB ((size_t)1024 * 1024)
#define KEYS 120
#define LEASES 2

static struct apart stepped;
static struct drive plain;
static struct buf steps;

static int begin_twins(void **state)
{
	(void)state;
	apart_start(&stepped, 16, 8000);
	drive_start(&plain, mem_table_new());
	drive_raise(&plain, FEATURE_LEVEL_VALUE_FILES);
	for (struct drive *d = &plain; d != NULL; d = d == &plain ? &stepped.d : NULL) {
		drive_raise(d, FEATURE_LEVEL_MOST);
		window_set_limit(kv_window(d->kv), UINT64_MAX);
	}
	overlay_set_memory(kv_overlay(stepped.d.kv), 4000, 1);
	return 0;
}

static int end_twins(void **state)
{
	(void)state;
	apart_stop(&stepped);
	drive_stop(&plain);
	mem_table_free(plain.table);
	buf_free(&steps);
	return 0;
}

static uint64_t pending_rows(void)
{
	return removals_pending(kv_removals(stepped.d.kv));
}

/* Applies the steps without a commit. */
static void apply_steps(struct drive *d)
{
	struct buf txn = { 0 }, command = { 0 };

	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	kv_command_put(&command, &(struct kv_command){ .txn = buf_bytes(&txn) });
	drive_command(d, buf_bytes(&command), false);
	buf_free(&txn);
	buf_free(&command);
}

/* Valid until the second call after this one. */
static struct bytes key_of(uint64_t number, size_t size)
{
	static char keys[2][KV_KEY_BYTES_MAX + 1];
	static unsigned calls;
	char *key = keys[calls++ % 2];

	snprintf(key, sizeof(keys[0]), "k/%06u/%0*d", (unsigned)number, (int)size, 0);
	return bytes_of(key, size);
}

/* --- the twins --- */

static void add_random_puts(struct random *dice, uint64_t first, uint64_t count)
{
	uint64_t life = random_below(dice, 8);

	for (uint64_t number = first; number < first + count && number < KEYS; number++)
		kv_step_put(&steps, &(struct kv_step){ .kind = STEP_PUT,
					.flags = KV_EXTENDED,
					.key = key_of(number, 10),
					.value = apart_value(dice->state, random_below(dice, 32)),
					.lease = life < LEASES ? life + 1 : 0,
					.ttl_ms = life == LEASES ? 5000 : 0 });
}

static void add_random_step(struct random *dice, bool writes)
{
	static const uint8_t kinds[] = { STEP_GET, STEP_COUNT, STEP_RANGE, STEP_RANGE, STEP_DELETE,
		STEP_DELETE_RANGE, STEP_DELETE_RANGE, STEP_PUT, STEP_PUT, STEP_PUT };
	uint64_t first = random_below(dice, KEYS), count = UINT64_C(1) << random_below(dice, 8);
	struct kv_step s = { .kind = kinds[random_below(dice, writes ? sizeof(kinds) : 4)],
		.key = key_of(first, 10) };

	if (s.kind == STEP_PUT) {
		add_random_puts(dice, first, count);
		return;
	}
	if (s.kind != STEP_GET && s.kind != STEP_DELETE) {
		s.flags = KV_INTERVAL;
		s.to = key_of(first + count, 10);
	}
	if (s.kind == STEP_RANGE && random_below(dice, 2) == 0)
		s.flags |= KV_REVERSE;
	if (s.kind == STEP_DELETE_RANGE && random_below(dice, 2) == 0)
		s.flags |= KV_PREVIOUS;
	kv_step_put(&steps, &s);
}

static void expect_equal_results(void)
{
	assert_int_equal(plain.result.error, ERR_OK);
	assert_true(bytes_equal(buf_bytes(&stepped.d.out), buf_bytes(&plain.out)));
	assert_true(hash_equal(kv_state_hash(kv_meta(stepped.d.kv)), kv_state_hash(kv_meta(plain.kv))));
}

static void write_both(void)
{
	apply_steps(&plain);
	apply_steps(&stepped.d);
	buf_clear(&steps);
	expect_equal_results();
	assert_int_equal(allowance_cost(stepped.d.changes), allowance_cost(plain.changes));
	assert_int_equal(kv_changes_total(stepped.d.changes), kv_changes_count(plain.changes));
	assert_int_equal(stepped.d.kv->view.hidden, plain.kv->view.hidden);
	assert_int_equal(stepped.d.kv->view.recounted, plain.kv->view.recounted);
	assert_int_equal(stepped.d.kv->view.scanned_bytes, plain.kv->view.scanned_bytes);
}

static void read_both(void)
{
	drive_read(&plain, &steps);
	buf_clear(&stepped.d.out);
	assert_int_equal(
	    kv_read(stepped.d.kv, stepped.d.caller, buf_bytes(&plain.txn), &stepped.d.out), ERR_OK);
	expect_equal_results();
}

static void write_lease_step(enum kv_step_kind kind, uint64_t lease)
{
	kv_step_put(&steps, &(struct kv_step){ .kind = (uint8_t)kind,
				.flags = KV_EXTENDED,
				.lease = lease,
				.ttl_ms = kind == STEP_GRANT ? 5000 : 0 });
	write_both();
}

static void grant_leases(void)
{
	for (uint64_t lease = 1; lease <= LEASES; lease++)
		write_lease_step(STEP_GRANT, lease);
}

static void collect_and_check(void)
{
	apart_collect(&stepped, APART_ROOMY);
	apart_check(&stepped);
}

/* Whatever a node does between two entries. */
static void maintain_randomly(struct random *dice)
{
	uint64_t deed = random_below(dice, 40);

	if (deed == 0)
		collect_and_check();
	else if (deed == 1)
		assert_int_equal(apart_scrub(&stepped), ERR_OK);
	else if (deed < 10)
		assert_int_equal(apart_step(&stepped, APART_ROOMY), ERR_OK);
	else if (deed < 20)
		assert_int_equal(removals_step(kv_removals(stepped.d.kv), deed - 10), ERR_OK);
}

static void write_both_randomly(struct random *dice)
{
	kv_changes_set_listed_max(stepped.d.changes, random_below(dice, 6));
	maintain_randomly(dice);
	if (random_below(dice, 20) == 0) {
		write_lease_step(STEP_REVOKE, 1);
		write_lease_step(STEP_GRANT, 1);
	}
	for (uint64_t count = 1 + random_below(dice, 6); count > 0; count--)
		add_random_step(dice, true);
	write_both();
}

/* Appends the events that a watch of all keys gets from the feed of the last entry. */
static void read_feed(struct drive *d, uint64_t after, struct buf *out)
{
	struct kv_watch watch = { .revision = after, .flags = WATCH_PUTS | WATCH_DELETES };
	struct buf keys = { 0 };
	struct feed feed = { 0 };

	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX });
	watch.keys = buf_bytes(&keys);
	assert_int_equal(feed_add(&feed, d->kv, d->changes, false), ERR_OK);
	for (size_t i = 0; i < feed.count; i++)
		wire_put_bytes(out, feed_key(&feed, i));
	if (feed.count > 0)
		feed_read(&feed, 0, feed.count - 1, &watch, false, SIZE_MAX, out);
	feed_free(&feed);
	buf_free(&keys);
}

static void expect_equal_feeds(void)
{
	uint64_t after = kv_meta(plain.kv)->revision - 1;
	struct buf got = { 0 }, wanted = { 0 };

	read_feed(&stepped.d, after, &got);
	read_feed(&plain, after, &wanted);
	assert_true(bytes_equal(buf_bytes(&got), buf_bytes(&wanted)));
	buf_free(&got);
	buf_free(&wanted);
}

static void results_costs_reads_and_events_are_equal(void **state)
{
	struct random dice = { 1 };
	unsigned overtaken = 0;

	(void)state;
	grant_leases();
	/* The use of a quota is part of the state hash. */
	kv_step_put(
	    &steps, &(struct kv_step){
			.kind = STEP_COUNT_QUOTAS, .flags = KV_EXTENDED, .number = 1 << 30, .limit = 100 });
	write_both();
	assert_int_equal(kv_meta(plain.kv)->quotas.count, 1);
	for (int i = 0; i < 1500; i++) {
		uint64_t newest = kv_meta(plain.kv)->revision,
			 past = newest - random_below(&dice, 10) % newest;

		overtaken += pending_rows() > 0;
		write_both_randomly(&dice);
		expect_equal_feeds();
		add_random_step(&dice, false);
		kv_step_put(
		    &steps, &(struct kv_step){ .kind = STEP_RANGE, .flags = KV_REVISION, .revision = past });
		kv_step_put(
		    &steps, &(struct kv_step){ .kind = STEP_COUNT, .flags = KV_REVISION, .revision = past });
		read_both();
	}
	assert_true(overtaken > 500);
}

static void live_watches_get_what_the_window_cannot_keep(void **state)
{
	struct random dice = { 2 };

	(void)state;
	grant_leases();
	window_set_limit(kv_window(stepped.d.kv), 2000);
	for (int i = 0; i < 300; i++) {
		write_both_randomly(&dice);
		expect_equal_feeds();
		assert_in_range(window_extent(kv_window(stepped.d.kv)).bytes, 0, 2000);
	}
}

static void an_image_is_of_one_index_whatever_is_deleted_meanwhile(void **state)
{
	struct image_copy got, wanted;
	struct random dice = { 3 };

	(void)state;
	grant_leases();
	for (int round = 0; round < 30; round++) {
		image_copy_begin(&wanted, plain.kv, mem_table_new(), 1);
		image_copy_begin(&got, stepped.d.kv, mem_table_new(), 1);
		while (image_copy_more(&wanted, 300)) {
			assert_true(image_copy_more(&got, 300));
			write_both_randomly(&dice);
		}
		assert_false(image_copy_more(&got, 300));
		assert_true(bytes_equal(buf_bytes(&got.frames), buf_bytes(&wanted.frames)));
		mem_table_free(image_copy_end(&got));
		mem_table_free(image_copy_end(&wanted));
		write_both_randomly(&dice);
	}
}

static void the_collector_takes_a_pending_value_for_garbage(void **state)
{
	struct value_frame frame = { .key = bytes_text("k/1") };
	struct stub stub;

	(void)state;
	apart_put(&stepped.d, "k/1", 1, 100);
	frame.place = apart_stub(&stepped, "k/1").place;
	assert_int_equal(collector_find_row(stepped.d.kv, &frame, &stub), ERR_OK);
	kv_changes_set_listed_max(stepped.d.changes, 0);
	kv_delete_prefix_step(&steps, bytes_text("k/"));
	apply_steps(&stepped.d);
	assert_int_equal(pending_rows(), 1);
	assert_int_equal(collector_find_row(stepped.d.kv, &frame, &stub), ERR_NOT_FOUND);
}

/* --- the costs --- */

static void fill_state(unsigned count, size_t key_bytes, uint64_t lease)
{
	for (unsigned i = 0; i < count; i++) {
		kv_step_put(&steps, &(struct kv_step){ .kind = STEP_PUT,
					.flags = KV_EXTENDED,
					.key = key_of(i, key_bytes),
					.value = bytes_text("v"),
					.lease = lease });
		if (i % 100 == 99)
			assert_int_equal(
			    drive_write(&stepped.d, bytes_text(""), NULL, &steps, NULL)->error, ERR_OK);
	}
	window_reset(kv_window(stepped.d.kv), kv_meta(stepped.d.kv)->revision);
}

static void delete_all_keys(uint64_t count)
{
	kv_delete_prefix_step(&steps, bytes_text("k/"));
	apply_steps(&stepped.d);
	assert_int_equal(drive_step(&stepped.d.result, 0).count, count);
}

/* It is 0 with a sanitizer. */
static size_t heap_bytes(void)
{
	struct mallinfo2 heap = mallinfo2();

	return heap.uordblks + heap.hblkhd;
}

static bool discard_bytes(void *arg, struct bytes more)
{
	(void)arg;
	(void)more;
	return true;
}

static void changes_window_feed_and_archive_share_one_copy_of_the_keys(void **state)
{
	const size_t count = 5000, key_bytes = 4000;
	struct window *window = kv_window(stepped.d.kv);
	struct segment_draft draft = { 0 };
	struct segment *segment;
	struct feed feed = { 0 };
	size_t before;

	(void)state;
	window_set_limit(window, 32 * MIB);
	fill_state(count, key_bytes, 0);
	before = heap_bytes();
	delete_all_keys(count);
	assert_int_equal(feed_add(&feed, stepped.d.kv, stepped.d.changes, true), ERR_OK);
	window_note_commit(window);
	assert_true(window_draft_segment(window, &draft));
	assert_in_range(window_extent(window).bytes, count * key_bytes, count * (key_bytes + 100));
	assert_in_range(segment_draft_bytes(&draft).size, count * key_bytes, window_extent(window).bytes);
	assert_in_range(heap_bytes(), 0, before + window_extent(window).bytes + 5 * MIB);
	/* Its summary stays in memory, with the first key of each page. */
	segment = segment_write(
	    &draft, (struct window_owner){ 1, 1 }, (struct segment_sink){ discard_bytes, NULL });
	assert_in_range(segment->memory_bytes, 1, count * key_bytes / 10);
	segment_free(segment);
	segment_draft_clear(&draft);
	feed_free(&feed);
}

static void without_window_and_watches_there_is_no_copy(void **state)
{
	size_t before;

	(void)state;
	window_set_limit(kv_window(stepped.d.kv), MIB);
	fill_state(5000, 4000, 0);
	kv_changes_set_fed(stepped.d.changes, false);
	before = heap_bytes();
	delete_all_keys(5000);
	assert_in_range(heap_bytes(), 0, before + 3 * MIB);
}

static void a_crash_before_the_commit_keeps_all_keys(void **state)
{
	struct kv_hash before;

	(void)state;
	fill_state(5000, 10, 0);
	before = kv_meta(stepped.d.kv)->hash;
	delete_all_keys(5000);
	assert_int_equal(pending_rows(), 5000);
	assert_int_equal(removals_step(kv_removals(stepped.d.kv), 2500), ERR_OK);
	assert_int_equal(apart_reopen(&stepped), ERR_OK);
	assert_true(hash_equal(kv_meta(stepped.d.kv)->hash, before));
	apart_check(&stepped);
}

static void a_large_revocation_leaves_its_rows_to_the_steps_too(void **state)
{
	(void)state;
	grant_leases();
	fill_state(3000, 10, 1);
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_REVOKE, .flags = KV_EXTENDED, .lease = 1 });
	apply_steps(&stepped.d);
	assert_in_range(pending_rows(), 6000, 6010);
	apart_check(&stepped);
}

static void so_do_many_small_ranges_in_one_txn(void **state)
{
	(void)state;
	fill_state(10000, 10, 0);
	for (unsigned i = 0; i < 10000; i += 10)
		kv_step_put(&steps, &(struct kv_step){ .kind = STEP_DELETE_RANGE,
					.flags = KV_INTERVAL,
					.key = key_of(i, 10),
					.to = key_of(i + 9, 10) });
	apply_steps(&stepped.d);
	assert_int_equal(pending_rows(), 9000);
	assert_in_range(kv_changes_count(stepped.d.changes), 1, KV_LISTED_DEFAULT + 16);
	apart_check(&stepped);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin_twins, end_twins)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(results_costs_reads_and_events_are_equal),
		TEST(live_watches_get_what_the_window_cannot_keep),
		TEST(an_image_is_of_one_index_whatever_is_deleted_meanwhile),
		TEST(the_collector_takes_a_pending_value_for_garbage),
		TEST(changes_window_feed_and_archive_share_one_copy_of_the_keys),
		TEST(without_window_and_watches_there_is_no_copy),
		TEST(a_crash_before_the_commit_keeps_all_keys),
		TEST(a_large_revocation_leaves_its_rows_to_the_steps_too),
		TEST(so_do_many_small_ranges_in_one_txn),
	};

	return cmocka_run_group_tests_name("deleted_ranges", tests, NULL, NULL);
}
