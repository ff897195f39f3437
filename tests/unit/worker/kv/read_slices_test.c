/*
 * Reads in slices: their results equal those of reads in one piece, whatever is written meanwhile, no slice is long, and none waits
 * for the device.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_apart.h"
#include "tests/common/kv_random.h"
#include "tests/common/kv_steps.h"
#include "worker/kv/history/window.h"
#include "worker/kv/read.h"
#include "worker/kv/table/overlay.h"
#include "worker/kv/values/blanker.h"
#include "worker/kv/values/prefetch.h"
#include "worker/replica/state/segment_files.h"
#include "worker/replica/state/window_dir.h"

#define MEMORY ((uint64_t)4 * 1024 * 1024) /* so a segment has 64 KiB of revisions */
#define KEYS 4000U
#define WORK UINT64_C(100000)
#define NONE ((struct bytes){ NULL, 0 })

static const struct window_owner owner = { 7, 8 };
static struct apart a;
static struct segment_files segments;
static struct random dice;
static struct buf guards, steps, txn, whole, sliced, room;

/* Of the last read_in_slices(). */
static struct tally {
	unsigned slices, fetches, waits; /* the last counts reads of the device within slices */
	uint64_t work_most;
	size_t memory_most; /* between two slices */
} tally;

static int setup(void **state)
{
	(void)state;
	dice.state = 1;
	apart_start(&a, 64, 1024 * 1024);
	drive_raise(&a.d, FEATURE_LEVEL_MOST);
	window_set_limit(kv_window(a.d.kv), MEMORY);
	assert_int_equal(window_dir_make(fake_disk_of(a.disk)), ERR_OK);
	segment_files_init(&segments, fake_disk_of(a.disk));
	assert_int_equal(segment_files_clear(&segments, kv_window(a.d.kv)), ERR_OK);
	return 0;
}

static int teardown(void **state)
{
	struct buf *all[] = { &guards, &steps, &txn, &whole, &sliced, &room };

	(void)state;
	for (size_t i = 0; i < countof(all); i++)
		buf_free(all[i]);
	segment_files_close(&segments);
	apart_stop(&a);
	return 0;
}

/* --- writes --- */

static uint64_t present(void)
{
	return kv_meta(a.d.kv)->revision;
}

static void archive(void)
{
	struct window *w = kv_window(a.d.kv);
	struct segment_draft draft = { 0 };
	struct segment *s = NULL;

	while (window_draft_segment(w, &draft)) {
		assert_int_equal(segment_files_write(fake_disk_of(a.disk), &draft, owner, &s), ERR_OK);
		assert_int_equal(segment_files_adopt(&segments, s, w), ERR_OK);
	}
	segment_draft_clear(&draft);
}

/* Ten keys share a folder. Valid until the next call. */
static const char *key_of(uint64_t number)
{
	static char key[32];

	snprintf(key, sizeof(key), "k/%04u/%u", (unsigned)(number / 10), (unsigned)(number % 10));
	return key;
}

/* A hundred keys a revision, which lie apart. */
static void put_all_keys(size_t value_bytes)
{
	struct buf puts = { 0 }, none = { 0 };

	for (unsigned i = 0; i < KEYS; i++) {
		kv_put_step(&puts, bytes_text(key_of((i * 7919U) % KEYS)),
		    apart_value(random_next(&dice), value_bytes), NONE);
		if (i % 100 == 99)
			assert_int_equal(drive_write(&a.d, NONE, &none, &puts, &none)->error, ERR_OK);
	}
	buf_free(&puts);
	archive();
}

static void delete_prefix(const char *prefix)
{
	apart_write(&a.d, (struct kv_step){ .kind = STEP_DELETE_RANGE, .key = bytes_text(prefix) });
}

static void write_nothing(void)
{
}

static void write_some_key(void)
{
	const char *key = key_of(random_below(&dice, KEYS + 100));

	if (random_below(&dice, 3) == 0)
		delete_prefix(key);
	else
		apart_put(&a.d, key, random_next(&dice), 100);
	archive();
}

static void write_random_txn(void)
{
	struct buf operation = { 0 }, command = { 0 };

	kv_random_txn(&dice, present(), true, FEATURE_LEVEL_ETCD, &operation);
	kv_command_put(&command, &(struct kv_command){ .txn = buf_bytes(&operation) });
	drive_command(&a.d, buf_bytes(&command), true);
	buf_free(&operation);
	buf_free(&command);
	archive();
}

/* --- reads --- */

static void make_txn(void)
{
	buf_clear(&txn);
	kv_txn_put(&txn, &(struct kv_txn){ buf_bytes(&guards), buf_bytes(&steps), NONE });
	buf_clear(&guards);
	buf_clear(&steps);
}

static enum err run_slice(struct kv_reading **reading, struct kv_slice *slice, bool is_cold)
{
	struct buf trace = { 0 };
	enum err e = ERR_OK;

	fake_disk_set_cold(a.disk, is_cold);
	fake_disk_trace(a.disk, &trace);
	e = kv_read_slice(a.d.kv, a.d.caller, buf_bytes(&txn), reading, slice, &sliced);
	fake_disk_trace(a.disk, NULL);
	fake_disk_set_cold(a.disk, false);
	tally.slices++;
	tally.waits += strchr(buf_text(&trace), 'r') != NULL;
	tally.work_most = slice->work > tally.work_most ? slice->work : tally.work_most;
	buf_free(&trace);
	return e;
}

/* The cache is cold for each slice, unless that follows a fetch. So no write comes before the first progress. */
static void read_in_slices(uint64_t work, void (*between)(void))
{
	struct kv_slice slice = { .work_most = work };
	struct kv_reading *reading = NULL;
	bool is_cold = true;
	enum err e = ERR_OK;

	tally = (struct tally){ 0 };
	buf_clear(&sliced);
	window_rest(kv_window(a.d.kv));
	while ((e = run_slice(&reading, &slice, is_cold)) == ERR_BUSY) {
		assert_int_equal(sliced.size, 0);
		assert_true(tally.slices < 100000);
		tally.memory_most = MAX(tally.memory_most, kv_reading_memory(reading));
		is_cold = slice.fetch == NULL;
		if (is_cold)
			between();
		else
			slice.fetch->wait(slice.fetch);
		tally.fetches += !is_cold;
		free(slice.fetch);
	}
	assert_int_equal(e, ERR_OK);
	assert_null(reading);
	assert_int_equal(tally.waits, 0);
}

static void read_whole(void)
{
	buf_clear(&whole);
	assert_int_equal(kv_read(a.d.kv, a.d.caller, buf_bytes(&txn), &whole), ERR_OK);
}

static struct kv_result result_of(const struct buf *encoded)
{
	struct reader reader = reader_of(buf_bytes(encoded));
	struct kv_result result;

	assert_true(kv_result_get(&reader, &result));
	return result;
}

static void expect_same_result(uint64_t work, void (*between)(void))
{
	read_whole();
	read_in_slices(work, between);
	assert_int_equal(result_of(&sliced).error, result_of(&whole).error);
	assert_int_equal(sliced.size, whole.size);
	assert_memory_equal(sliced.data, whole.data, whole.size);
}

/* Of the guards and steps that were collected. */
static void expect_short_slices(void (*between)(void))
{
	make_txn();
	expect_same_result(WORK, between);
	assert_int_equal(result_of(&sliced).error, ERR_OK);
	assert_true(tally.slices - tally.fetches >= 3);
	/* A count passes the oldest segment in one go. */
	assert_true(tally.work_most < 4 * WORK);
}

static void add_step(struct kv_step s, uint64_t revision)
{
	s.revision = revision;
	s.flags |= revision != 0 ? KV_REVISION : 0;
	kv_step_put(&steps, &s);
}

static void add_select(struct kv_selection selection, uint32_t limit, uint64_t revision)
{
	buf_clear(&room);
	kv_selection_put(&room, &selection);
	add_step(
	    (struct kv_step){
		.kind = STEP_SELECT, .key = bytes_text("k/"), .value = buf_bytes(&room), .limit = limit },
	    revision);
}

/* Returns a revision in the archive at which all keys existed. */
static uint64_t make_past(void)
{
	uint64_t revision = 0;

	put_all_keys(100);
	revision = present();
	put_all_keys(100);
	delete_prefix("k/01");
	put_all_keys(100);
	delete_prefix("k/02");
	assert_true(window_extent(kv_window(a.d.kv)).recent_base > revision);
	return revision;
}

/* --- the tests --- */

static void any_read_gives_the_result_of_its_first_slice(void **state)
{
	unsigned paused = 0;

	(void)state;
	window_set_limit(kv_window(a.d.kv), MEMORY / 8);
	for (int i = 0; i < 1500; i++) {
		write_random_txn();
		buf_clear(&txn);
		kv_random_txn(&dice, present(), false, FEATURE_LEVEL_ETCD, &txn);
		read_whole();
		read_in_slices(1 + random_below(&dice, 4000), write_some_key);
		assert_true(bytes_equal(buf_bytes(&sliced), buf_bytes(&whole)));
		paused += tally.slices - tally.fetches > 1;
	}
	assert_true(paused > 200);
}

/* Returns false if the result has no placeholders. */
static bool read_with_placeholders(uint64_t work, void (*between)(void))
{
	struct kv_slice slice = { .work_most = work };
	struct kv_reading *reading = NULL;
	size_t missed = 0;
	enum err e = ERR_BUSY;

	buf_clear(&sliced);
	while (e == ERR_BUSY) {
		/* The load lanes may be full for any slice. */
		slice.placeholders_from = random_below(&dice, 8) == 0 && work < UINT64_MAX ? 0 : 1;
		e = run_slice(&reading, &slice, false);
		assert_null(slice.fetch);
		between();
	}
	assert_int_equal(e, ERR_OK);
	if (slice.draft == NULL)
		return false;
	assert_int_equal(sliced.size, 0);
	for (size_t part = 1 + random_below(&dice, 4), parts = part; part-- > 0;)
		assert_true(placeholders_fill(&slice.draft->placeholders, part, parts, VALUE_IF_CACHED,
		    slice.draft->result.data, &missed));
	assert_int_equal(missed, 0);
	buf_append(&sliced, buf_bytes(&slice.draft->result));
	kv_draft_free(slice.draft);
	return true;
}

static void any_read_with_placeholders_gives_the_same_result(void **state)
{
	unsigned drafts = 0;

	(void)state;
	for (unsigned i = 0; i < 100; i++)
		apart_put(&a.d, key_of(i), i, OVERLAY_NOTE_BYTES_MAX);
	for (int i = 0; i < 500; i++) {
		write_random_txn();
		buf_clear(&txn);
		kv_random_txn(&dice, present(), false, FEATURE_LEVEL_ETCD, &txn);
		read_whole();
		drafts += read_with_placeholders(1 + random_below(&dice, 4000), write_some_key);
		assert_true(bytes_equal(buf_bytes(&sliced), buf_bytes(&whole)));
	}
	assert_true(drafts > 20);
}

/* The second page lies where the record was that the first had no room for. */
static void a_record_that_is_taken_back_leaves_no_placeholder(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 40; i++)
		apart_put(&a.d, key_of(i), i, 60000);
	add_step((struct kv_step){ .kind = STEP_RANGE }, 0);
	add_step((struct kv_step){ .kind = STEP_RANGE, .limit = 3 }, 0);
	make_txn();
	read_whole();
	assert_true(drive_step((struct kv_result[]){ result_of(&whole) }, 0).more);
	assert_true(read_with_placeholders(UINT64_MAX, write_nothing));
	assert_true(bytes_equal(buf_bytes(&sliced), buf_bytes(&whole)));

	add_step((struct kv_step){ .kind = STEP_RANGE, .limit = 3 }, 0);
	add_step((struct kv_step){ .kind = STEP_RANGE }, present() + 1);
	make_txn();
	assert_false(read_with_placeholders(UINT64_MAX, write_nothing));
	assert_int_equal(result_of(&sliced).error, ERR_FUTURE);
}

static void pages_and_folders_pause(void **state)
{
	const uint64_t revisions[] = { make_past(), 0 };
	const struct bytes prefix = bytes_text("k/");

	(void)state;
	for (size_t i = 0; i < 4; i++) {
		uint8_t flags = i < 2 ? 0 : KV_REVERSE;

		add_step(
		    (struct kv_step){ .kind = STEP_RANGE, .key = prefix, .flags = flags }, revisions[i % 2]);
		expect_short_slices(write_some_key);
		add_step(
		    (struct kv_step){
			.kind = STEP_LIST_FOLDER, .key = prefix, .value = bytes_text("/"), .flags = flags },
		    revisions[i % 2]);
		expect_short_slices(write_some_key);
	}
}

static void selections_pause_in_each_order(void **state)
{
	const uint64_t past = make_past();

	(void)state;
	for (unsigned order = ORDER_KEY; order <= ORDER_VALUE; order++) {
		add_select((struct kv_selection){ .order = (uint8_t)order }, 0, 0);
		expect_short_slices(write_some_key);
		add_select((struct kv_selection){ .order = (uint8_t)order, .descending = 1 }, 500,
		    order % 2 == 0 ? past : 0);
		expect_short_slices(write_some_key);
	}
}

static struct bytes records_of(const struct buf *encoded, size_t step)
{
	struct kv_result result = result_of(encoded);

	return drive_step(&result, step).records;
}

/* The later a key, the lower its value, and seven keys in a row have the same. So in ascending order each key displaces another. */
static void put_falling_values(void)
{
	char value[800] = { 0 };

	for (unsigned i = 0; i < KEYS; i++) {
		snprintf(value, sizeof(value), "%04u", (KEYS - i) / 7);
		apart_write(&a.d, (struct kv_step){ .kind = STEP_PUT,
				      .key = bytes_text(key_of(i)),
				      .value = bytes_of(value, sizeof(value)) });
	}
}

static void a_sort_with_a_limit_keeps_about_that_many_records(void **state)
{
	const uint64_t works[] = { WORK / 10, WORK, 100 * WORK };
	const uint32_t limit = 100;
	struct buf all = { 0 };

	(void)state;
	put_falling_values();
	for (size_t i = 0; i < 6; i++) {
		const struct kv_selection by_value = { .order = ORDER_VALUE, .descending = i % 2 };

		add_select(by_value, 0, 0);
		make_txn();
		read_whole();
		buf_clear(&all);
		buf_append(&all, records_of(&whole, 0));
		/* The second step must not keep what the first has left. */
		add_select(by_value, limit, 0);
		add_select(by_value, limit, 0);
		make_txn();
		expect_same_result(works[i / 2], write_nothing);
		for (size_t step = 0; step < 2; step++) {
			assert_in_range(records_of(&sliced, step).size, limit * 800, limit * 900);
			assert_true(bytes_begins(buf_bytes(&all), records_of(&sliced, step)));
		}
		/* Twice the limit, a run, a trim and two results, in buffers that double. */
		assert_in_range(tally.memory_most, 1, 12 * limit * 900);
		assert_true(tally.work_most < MAX(2 * works[i / 2], WORK));
	}
	buf_free(&all);
}

static void a_count_of_the_past_pauses(void **state)
{
	const uint64_t past = make_past();

	(void)state;
	put_all_keys(1);
	delete_prefix("k/");
	add_step((struct kv_step){ .kind = STEP_COUNT, .key = bytes_text("k/01") }, past);
	expect_short_slices(write_some_key);
}

static void guards_and_the_last_change_pause(void **state)
{
	(void)state;
	make_past();
	kv_guard_put(&guards, &(struct kv_guard){ .kind = GUARD_COMPARE,
				  .key = bytes_text("k/"),
				  .scope = SCOPE_PREFIX,
				  .target = TARGET_VALUE,
				  .relation = RELATION_UNEQUAL,
				  .value = bytes_text("other") });
	add_step((struct kv_step){ .kind = STEP_GET, .key = bytes_text(key_of(5)) }, 0);
	expect_short_slices(write_some_key);
	add_step((struct kv_step){ .kind = STEP_LAST_CHANGE, .key = bytes_text("k/"), .limit = 10000 }, 0);
	expect_short_slices(write_some_key);
}

static void gets_of_a_cold_past_fetch_their_pages_together(void **state)
{
	const uint64_t past = make_past();

	(void)state;
	for (uint64_t i = 0; i < KEYS; i += 2)
		add_step(
		    (struct kv_step){ .kind = STEP_GET, .key = bytes_text(key_of((i * 13) % KEYS)) }, past);
	expect_short_slices(write_some_key);
	assert_true(tally.fetches > 0 && tally.fetches < KEYS / 10);
}

static void a_history_pauses(void **state)
{
	(void)state;
	for (uint64_t i = 0; i < 900; i++)
		apart_put(&a.d, "often", i, 100);
	make_past();
	add_step(
	    (struct kv_step){ .kind = STEP_HISTORY, .flags = KV_EXTENDED, .key = bytes_text("often") }, 0);
	expect_short_slices(write_some_key);
}

/* Of `ranges` ranges, the last has some keys from the middle. */
static void add_search(uint8_t kind, struct kv_watch watch, unsigned ranges)
{
	struct buf keys = { 0 };
	char other[16];

	for (unsigned i = 1; i < ranges; i++) {
		snprintf(other, sizeof(other), "%c/%u", i % 2 == 0 ? 'a' : 'z', i);
		kv_keys_put(&keys, &(struct kv_keys){ .scope = (uint8_t)(i % 2), .key = bytes_text(other) });
	}
	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = bytes_text("k/031") });
	watch.keys = buf_bytes(&keys);
	watch.flags = WATCH_PUTS | WATCH_DELETES;
	buf_clear(&room);
	kv_watch_put(&room, &watch);
	add_step(
	    (struct kv_step){
		.kind = kind, .value = buf_bytes(&room), .limit = kind == STEP_EVENTS ? 100000 : 70 },
	    0);
	buf_free(&keys);
}

static void a_watch_and_a_list_of_changes_pause_within_a_large_revision(void **state)
{
	uint64_t before = 0;

	(void)state;
	put_all_keys(1);
	before = present();
	delete_prefix("k/");
	for (uint32_t part = 0; part <= 50; part += 50) {
		add_search(
		    STEP_EVENTS, (struct kv_watch){ .revision = before, .part = part }, KV_WATCH_RANGES_MAX);
		make_txn();
		/* The sliced read comes first, because it leaves a cursor. */
		read_in_slices(WORK / 10, write_nothing);
		assert_true(tally.slices >= 10 && tally.work_most < WORK);
		expect_same_result(WORK / 10, write_some_key);
		add_search(STEP_LIST_CHANGES, (struct kv_watch){ .revision = before + 1, .part = part }, 1);
		make_txn();
		read_in_slices(WORK / 10, write_nothing);
		assert_true(tally.slices >= 10 && tally.work_most < WORK);
		expect_same_result(WORK / 10, write_some_key);
	}
}

static void a_large_revision_of_the_archive_is_loaded_in_parts(void **state)
{
	struct buf puts = { 0 }, none = { 0 };
	uint64_t before = 0;
	char key[1000];

	(void)state;
	window_set_limit(kv_window(a.d.kv), 16 * MEMORY);
	for (unsigned i = 0; i < KEYS; i++) {
		snprintf(key, sizeof(key), "%s/%0900u", key_of(i), 0U);
		kv_put_step(&puts, bytes_text(key), NONE, NONE);
	}
	assert_int_equal(drive_write(&a.d, NONE, &none, &puts, &none)->error, ERR_OK);
	before = present();
	delete_prefix("k/");
	while (window_extent(kv_window(a.d.kv)).recent_base <= before)
		put_all_keys(50);
	add_search(STEP_EVENTS, (struct kv_watch){ .revision = before }, KV_WATCH_RANGES_MAX);
	make_txn();
	read_in_slices(WORK, write_nothing);
	/* The revision has almost 4 MB. */
	assert_true(tally.fetches >= 10 && tally.work_most < 10 * WORK);
	read_whole();
	assert_true(whole.size > 50000 && bytes_equal(buf_bytes(&sliced), buf_bytes(&whole)));
	buf_free(&puts);
}

static void lose_the_window(void)
{
	write_some_key();
	window_reset(kv_window(a.d.kv), present());
}

static void a_read_that_loses_its_revision_begins_again_in_one_piece(void **state)
{
	(void)state;
	put_all_keys(1);
	add_select((struct kv_selection){ 0 }, 0, 0);
	make_txn();
	read_in_slices(WORK, lose_the_window);
	assert_int_equal(tally.slices - tally.fetches, 3);
	read_whole();
	assert_true(bytes_equal(buf_bytes(&sliced), buf_bytes(&whole)));
}

static void a_refusal_after_a_pause_is_of_the_present(void **state)
{
	const uint64_t past = make_past();

	(void)state;
	add_select((struct kv_selection){ 0 }, 0, past);
	make_txn();
	read_in_slices(WORK, lose_the_window);
	read_whole();
	assert_int_equal(result_of(&sliced).error, ERR_COMPACTED);
	assert_true(bytes_equal(buf_bytes(&sliced), buf_bytes(&whole)));
}

static void grant_some_lease(void)
{
	apart_write(&a.d, (struct kv_step){ .kind = STEP_GRANT, .flags = KV_EXTENDED, .ttl_ms = 1000 });
	write_some_key();
}

static void a_step_without_a_past_sees_the_same_state_as_the_others(void **state)
{
	(void)state;
	put_all_keys(1);
	add_select((struct kv_selection){ 0 }, 0, 0);
	add_step((struct kv_step){ .kind = STEP_LIST_LEASES, .flags = KV_EXTENDED }, 0);
	make_txn();
	read_in_slices(WORK, grant_some_lease);
	read_whole();
	assert_true(bytes_equal(buf_bytes(&sliced), buf_bytes(&whole)));
}

static void set_grant_of_reader(const char *prefix)
{
	const uint8_t digest[KV_DIGEST_BYTES] = { 1 };
	const struct kv_caller caller = a.d.caller;
	struct buf grants = { 0 }, value = { 0 };

	kv_grant_put(&grants, &(struct kv_grant){ .rights = RIGHT_READ, .prefix = bytes_text(prefix) });
	kv_principal_put(&value, &(struct kv_principal){ .grants = buf_bytes(&grants) });
	a.d.caller = CALLER_NODE;
	apart_write(&a.d, (struct kv_step){ .kind = STEP_PUT_PRINCIPAL,
			      .flags = KV_EXTENDED,
			      .key = bytes_text(KV_ANONYMOUS),
			      .value = buf_bytes(&value) });
	buf_clear(&value);
	kv_principal_put(
	    &value, &(struct kv_principal){ .admin = 1, .digest = bytes_of(digest, sizeof(digest)) });
	apart_write(&a.d, (struct kv_step){ .kind = STEP_PUT_PRINCIPAL,
			      .flags = KV_EXTENDED,
			      .key = bytes_text("root"),
			      .value = buf_bytes(&value) });
	assert_int_equal(
	    apart_write(&a.d, (struct kv_step){ .kind = STEP_SET_ACCESS, .flags = KV_EXTENDED, .number = 1 })
		->error,
	    ERR_OK);
	a.d.caller = caller;
	buf_free(&grants);
	buf_free(&value);
}

static void take_grant_away(void)
{
	set_grant_of_reader("other/");
}

static void a_read_is_judged_again_when_its_grants_change(void **state)
{
	(void)state;
	put_all_keys(1);
	set_grant_of_reader("k/");
	add_select((struct kv_selection){ 0 }, 0, 0);
	make_txn();
	read_in_slices(WORK, take_grant_away);
	assert_int_equal(tally.slices, 2);
	assert_int_equal(result_of(&sliced).error, ERR_UNAUTHENTICATED);
}

/* The cache is cold for each step, also for one that follows a prefetch. */
static void the_blanker_orders_the_pages_of_the_archive(void **state)
{
	const struct blanker_limits limits = { .bytes = 100000, .room = UINT64_MAX };
	const uint64_t past = make_past();
	struct blanker_progress progress = { 0 };
	struct prefetch prefetch = { 0 };
	struct buf trace = { 0 };
	unsigned orders = 0;

	(void)state;
	add_select((struct kv_selection){ 0 }, 0, past);
	make_txn();
	read_whole();
	fake_disk_set_cold(a.disk, true);
	fake_disk_trace(a.disk, &trace);
	while (progress.phase != BLANKER_FINISHED) {
		bool may_wait = prefetch_has_order(&prefetch) && progress.phase == BLANKER_PINS;

		buf_clear(&trace);
		prefetch_begin_step(&prefetch, kv_values(a.d.kv));
		assert_int_equal(blanker_step(a.d.kv, &limits, &progress), ERR_OK);
		prefetch_end_step(&prefetch, kv_values(a.d.kv));
		assert_true(progress.trouble == ERR_OK && kv_commit(a.d.kv) == ERR_OK);
		/* At most for the one page that was fetched. */
		assert_ptr_equal(
		    may_wait ? strrchr(buf_text(&trace), 'r') : NULL, strchr(buf_text(&trace), 'r'));
		orders += prefetch_has_order(&prefetch) && progress.phase == BLANKER_PINS;
		if (prefetch_has_order(&prefetch))
			prefetch_wait(&prefetch);
	}
	fake_disk_trace(a.disk, NULL);
	assert_true(orders > 3);
	assert_int_equal(blanker_end(a.d.kv), ERR_OK);
	assert_int_equal(kv_read(a.d.kv, a.d.caller, buf_bytes(&txn), &sliced), ERR_OK);
	assert_true(bytes_equal(buf_bytes(&sliced), buf_bytes(&whole)));
	buf_free(&trace);
}

#define SLICE_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		SLICE_TEST(any_read_gives_the_result_of_its_first_slice),
		SLICE_TEST(any_read_with_placeholders_gives_the_same_result),
		SLICE_TEST(a_record_that_is_taken_back_leaves_no_placeholder),
		SLICE_TEST(pages_and_folders_pause),
		SLICE_TEST(selections_pause_in_each_order),
		SLICE_TEST(a_sort_with_a_limit_keeps_about_that_many_records),
		SLICE_TEST(a_count_of_the_past_pauses),
		SLICE_TEST(guards_and_the_last_change_pause),
		SLICE_TEST(gets_of_a_cold_past_fetch_their_pages_together),
		SLICE_TEST(a_history_pauses),
		SLICE_TEST(a_watch_and_a_list_of_changes_pause_within_a_large_revision),
		SLICE_TEST(a_large_revision_of_the_archive_is_loaded_in_parts),
		SLICE_TEST(a_read_that_loses_its_revision_begins_again_in_one_piece),
		SLICE_TEST(a_refusal_after_a_pause_is_of_the_present),
		SLICE_TEST(a_step_without_a_past_sees_the_same_state_as_the_others),
		SLICE_TEST(a_read_is_judged_again_when_its_grants_change),
		SLICE_TEST(the_blanker_orders_the_pages_of_the_archive),
	};

	return cmocka_run_group_tests_name("read_slices", tests, NULL, NULL);
}
