/*
 * A single node whose state has value files: their collection, the floor, reads and background work that miss the cache, and the
 * rebuild.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/kv_drive.h"
#include "tests/common/mem_table.h"
#include "tests/common/mem_tables.h"
#include "tests/common/replica_alone.h"
#include "worker/kv/image/image.h"
#include "worker/kv/state.h"
#include "worker/kv/values/value_frame.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/prefetcher.h"
#include "worker/replica/state/purger.h"
#include "worker/store/value_dir.h"

#define MIB ((uint64_t)1024 * 1024)
#define VALUE ((size_t)1000) /* a file takes four */
#define KEYS 12
#define STATES 2

static struct alone *a;
static struct {
	struct table *table;
	struct value_files *files;
} states[STATES]; /* the first, and the rebuilt one */
static const char *const directories[STATES] = { "first", "rebuilt" };
static const struct tables_ops *plain_tables;
static const struct disk_ops *plain_disk;
static unsigned removed; /* value files */
static unsigned waits; /* reads for which the state lane has waited */

static struct table_facts facts_of_large(struct table *t)
{
	(void)t;
	return (struct table_facts){ .counted = true, .bytes = 9 * MIB };
}

static void give_files(struct table *t, size_t i)
{
	struct disk *disk = fake_disk_of(a->disk);

	assert_int_equal(disk_make_dir(disk, directories[i]), ERR_OK);
	assert_int_equal(disk_sync_dir(disk, ""), ERR_OK);
	value_dir_free(states[i].files);
	states[i].table = t;
	states[i].files = value_dir_new(&(struct value_dir_options){ disk, directories[i], 128, 4 * VALUE });
	value_dir_use_reserve(states[i].files);
	mem_table_set_value_files(t, states[i].files);
}

static enum err open_with_files(struct tables *ts, struct table **out)
{
	enum err e = plain_tables->open(ts, out);

	give_files(*out, *out == states[1].table);
	return e;
}

static enum err make_with_files(struct tables *ts, struct table **out)
{
	enum err e = plain_tables->make(ts, out);

	give_files(*out, 1);
	return e;
}

/* No power cut may bring back a ledger that lists the file. */
static enum err unlink_checked(struct disk *disk, const char *path)
{
	const char *number = strstr(path, "/values.");
	struct ledger ledger = { 0 };
	struct table *committed;

	if (number == NULL)
		return plain_disk->unlink(disk, path);
	removed++;
	assert_int_equal(mem_table_volatile(mem_tables_in_force(a->tables)), 0);
	committed = mem_table_new();
	mem_table_copy(mem_tables_in_force(a->tables), committed);
	assert_int_equal(ledger_load(&ledger, committed), ERR_OK);
	assert_null(ledger_find(&ledger, strtoull(number + strlen("/values."), NULL, 16)));
	ledger_fini(&ledger);
	mem_table_free(committed);
	return plain_disk->unlink(disk, path);
}

static enum err read_counted(struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got)
{
	waits += alone_is_on_state_lane(a);
	return plain_disk->read(f, offset, to, size, got);
}

static enum err read_device_counted(struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got)
{
	waits += alone_is_on_state_lane(a);
	return plain_disk->read_device(f, offset, to, size, got);
}

static void pass_seconds(int seconds)
{
	for (int i = 0; i < seconds * 10; i++)
		alone_pass(a, 100);
}

static void restart_at_level(unsigned level)
{
	a->level_most = level;
	alone_kill(a);
	alone_write(a, 1, "key0"); /* an empty node founds its cluster only for a write */
	pass_seconds(3);
	alone_forget_answers(a);
	assert_int_equal(a->replica->meta.level, level);
}

static int setup(void **state)
{
	static struct tables_ops tables;
	static struct disk_ops disk;

	(void)state;
	a = alone_new_on("", 1000 * MIB);
	tables = *(plain_tables = a->tables->ops);
	tables.open = open_with_files;
	tables.make = make_with_files;
	a->tables->ops = &tables;
	disk = *(plain_disk = fake_disk_of(a->disk)->ops);
	disk.unlink = unlink_checked;
	disk.read = read_counted;
	disk.read_device = read_device_counted;
	fake_disk_of(a->disk)->ops = &disk;
	removed = 0;
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	replica_close(a->replica);
	a->replica = NULL;
	for (size_t i = 0; i < STATES; i++)
		value_dir_free(states[i].files);
	memset(states, 0, sizeof(states));
	alone_free(a);
	return 0;
}

static const char *key_of(uint64_t number)
{
	static char key[16];

	snprintf(key, sizeof(key), "key%u", (unsigned)(number % KEYS));
	return key;
}

static void write_keys(unsigned count, size_t bytes)
{
	for (unsigned i = 0; i < count; i++) {
		alone_write_bytes(a, 1, key_of(i), bytes);
		assert_int_equal(alone_answered(a, 1)->error, ERR_OK);
		alone_forget_answers(a);
	}
}

/* Returns the error of the result. The read itself would fail for a value that is gone. */
static enum err list_at(uint64_t revision)
{
	struct buf txn = { 0 }, out = { 0 };
	struct kv_result result;
	struct reader r;

	alone_put_txn(
	    &txn, &(struct kv_step){ .kind = STEP_RANGE, .flags = KV_REVISION, .revision = revision });
	assert_int_equal(kv_read(a->replica->kv, CALLER_NODE, buf_bytes(&txn), &out), ERR_OK);
	r = reader_of(buf_bytes(&out));
	assert_true(kv_result_get(&r, &result));
	buf_free(&txn);
	buf_free(&out);
	return (enum err)result.error;
}

/* --- collection --- */

static void files_go_when_the_window_ages_and_their_commit_is_durable(void **state)
{
	(void)state;
	a->write_behind = span_ms(1000);
	restart_at_level(FEATURE_LEVEL_VALUE_FILES);
	write_keys(2 * KEYS, VALUE);
	pass_seconds(3);
	assert_int_equal(removed, 0);
	assert_in_range(a->replica->metrics->window_disk_bytes->value, KEYS * VALUE, KEYS * (VALUE + 20));
	a->replica->o.window_age = span_ms(1000);
	pass_seconds(5);
	assert_int_equal(removed, KEYS / 4);
	assert_int_equal(
	    a->replica->metrics->value_files_bytes->value, a->replica->metrics->value_live_bytes->value);
}

static void files_go_in_order_while_writes_come(void **state)
{
	(void)state;
	for (int64_t behind_ms = 0; behind_ms <= 1000; behind_ms += 1000) {
		a->write_behind = span_ms(behind_ms);
		restart_at_level(FEATURE_LEVEL_VALUE_FILES);
		a->replica->o.window_disk = 1;
		removed = 0;
		for (unsigned i = 0; i < 100; i++) {
			write_keys(1 + i % KEYS, VALUE);
			alone_pass(a, 13); /* less than a commit waits for its flush */
		}
		assert_true(removed > 100);
		pass_seconds(3);
	}
}

/* The window's files still have the revisions that point into the removed files. */
static void the_floor_stays_above_removed_files_after_a_restart(void **state)
{
	uint64_t floor;

	(void)state;
	restart_at_level(FEATURE_LEVEL_VALUE_FILES);
	a->replica->o.window_disk = 5 * VALUE;
	write_keys(3 * KEYS, VALUE);
	pass_seconds(3);
	assert_int_equal(removed, 2 * KEYS / 4 - 1);
	floor = kv_floor(a->replica->kv);
	assert_int_equal(floor, a->replica->meta.revision - 4);
	alone_kill(a);
	assert_int_equal(list_at(floor - 1), ERR_COMPACTED);
	assert_int_equal(list_at(floor), ERR_OK);
}

static void the_window_gives_up_its_files_before_the_disk_is_full(void **state)
{
	(void)state;
	restart_at_level(FEATURE_LEVEL_VALUE_FILES);
	write_keys(2 * KEYS, VALUE);
	fake_disk_set_free(a->disk, space_of(a->replica)->marks.full * 3 / 2);
	pass_seconds(4);
	assert_int_equal(removed, KEYS / 4);
	write_keys(1, VALUE);
}

static void a_full_disk_is_collected_without_writes(void **state)
{
	(void)state;
	restart_at_level(FEATURE_LEVEL_VALUE_FILES);
	write_keys(KEYS, VALUE);
	write_keys(2, 1);
	pass_seconds(3);
	assert_int_equal(removed, 0);
	fake_disk_set_free(a->disk, 0);
	pass_seconds(4);
	assert_int_equal(removed, 1);
	assert_int_equal(list_at(a->replica->meta.revision), ERR_OK);
}

/* --- reads --- */

static void expect_value_in_answer(uint64_t id, size_t bytes)
{
	struct reader r = reader_of(blob_bytes(alone_answered(a, id)->result));
	struct kv_result result;
	struct kv_record record;

	assert_true(kv_result_get(&r, &result));
	r = reader_of(drive_step(&result, 0).records);
	assert_true(kv_record_get(&r, &record) && bytes_equal(record.key, bytes_text(key_of(id))));
	assert_int_equal(record.value.size, bytes);
	for (size_t i = 0; i < bytes; i++)
		assert_int_equal(record.value.data[i], 'x');
}

static void ask_for_key(uint64_t id)
{
	struct buf txn = { 0 };

	alone_put_txn(&txn, &(struct kv_step){ .kind = STEP_GET, .key = bytes_text(key_of(id)) });
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){ .id = id,
		.kind = REQUEST_READ,
		.level = LEVEL_STALE,
		.time_ms = 5000,
		.operation = buf_bytes(&txn) },
	    a->now);
	buf_free(&txn);
}

static void reads_that_miss_the_cache_wait_together_and_hold_up_nothing(void **state)
{
	struct buf trace = { 0 };

	(void)state;
	restart_at_level(FEATURE_LEVEL_VALUE_FILES);
	write_keys(KEYS, VALUE);
	write_keys(3, 1);
	fake_disk_set_cold(a->disk, true);
	fake_disk_trace(a->disk, &trace);
	for (uint64_t id = 1; id <= 6; id++)
		ask_for_key(id);
	a->fetch_waits = true;
	alone_pass(a, 0);
	assert_string_equal(buf_text(&trace), "aaaa");
	/* While the device reads, cached values are answered and writes are applied. */
	alone_write(a, 7, "other");
	alone_pass(a, 10);
	for (uint64_t id = 1; id <= 7; id++)
		assert_int_equal(alone_answered(a, id) != NULL, id < 3 || id == 7);
	/* The cache stays cold, and yet each read is fetched only once. */
	buf_clear(&trace);
	a->fetch_waits = false;
	alone_pass(a, 0);
	fake_disk_trace(a->disk, NULL);
	assert_string_equal(buf_text(&trace), "rrrrarararar");
	for (uint64_t id = 1; id <= 6; id++)
		expect_value_in_answer(id, id < 3 ? 1 : VALUE);
	buf_free(&trace);
}

static void reads_whose_time_is_up_are_not_fetched(void **state)
{
	struct buf trace = { 0 };

	(void)state;
	restart_at_level(FEATURE_LEVEL_VALUE_FILES);
	write_keys(KEYS, VALUE);
	fake_disk_set_cold(a->disk, true);
	a->fetch_waits = true;
	for (uint64_t id = 1; id <= 6; id++) {
		ask_for_key(id);
		alone_pass(a, id == 5 ? 6000 : 0);
	}
	fake_disk_trace(a->disk, &trace);
	a->fetch_waits = false;
	alone_pass(a, 0);
	fake_disk_trace(a->disk, NULL);
	/* The lane had the first read already. The last one is fetched, and read again. */
	assert_string_equal(buf_text(&trace), "rrar");
	assert_int_equal(alone_answered(a, 5)->error, ERR_TIMEOUT);
	expect_value_in_answer(6, VALUE);
	buf_free(&trace);
}

/* --- the load lane --- */

#define LARGE_VALUE ((size_t)20000)

static void ask_for_list(uint64_t id)
{
	struct buf txn = { 0 };

	alone_put_txn(&txn, &(struct kv_step){ .kind = STEP_RANGE, .key = bytes_text("key") });
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){ .id = id,
		.kind = REQUEST_READ,
		.level = LEVEL_STALE,
		.time_ms = 50000,
		.operation = buf_bytes(&txn) },
	    a->now);
	buf_free(&txn);
	alone_pass(a, 0);
}

static void expect_list_in_answer(uint64_t id, size_t bytes)
{
	struct reader r = reader_of(blob_bytes(alone_answered(a, id)->result));
	struct kv_result result;
	struct kv_record record;

	assert_true(kv_result_get(&r, &result));
	r = reader_of(drive_step(&result, 0).records);
	for (size_t i = 0; i < KEYS; i++) {
		assert_true(kv_record_get(&r, &record));
		assert_int_equal(record.value.size, bytes);
		for (size_t at = 0; at < bytes; at++)
			assert_int_equal(record.value.data[at], 'x');
	}
}

static void begin_with_a_waiting_list(void)
{
	restart_at_level(FEATURE_LEVEL_MOST);
	write_keys(KEYS, LARGE_VALUE);
	pass_seconds(1);
	a->load_waits = true;
	ask_for_list(30);
	assert_null(alone_answered(a, 30));
}

static void writes_and_small_lists_pass_a_large_one_whose_files_go_meanwhile(void **state)
{
	(void)state;
	begin_with_a_waiting_list();
	a->replica->o.window_disk = 1;
	write_keys(KEYS, VALUE);
	pass_seconds(3);
	assert_true(removed >= KEYS - 1);
	ask_for_list(31);
	expect_list_in_answer(31, VALUE);
	a->load_waits = false;
	alone_pass(a, 0);
	expect_list_in_answer(30, LARGE_VALUE);
}

static void the_state_lane_reads_values_while_the_load_lanes_are_full(void **state)
{
	(void)state;
	begin_with_a_waiting_list();
	a->replica->o.lane_bytes = KEYS * LARGE_VALUE;
	ask_for_list(31);
	expect_list_in_answer(31, LARGE_VALUE);
	a->load_waits = false;
	alone_pass(a, 0);
	a->load_waits = true;
	ask_for_list(32);
	assert_null(alone_answered(a, 32));
}

static void a_list_whose_values_are_cold_waits_on_the_fetch_lane(void **state)
{
	(void)state;
	begin_with_a_waiting_list();
	fake_disk_set_cold(a->disk, true);
	a->load_waits = false;
	a->fetch_waits = true;
	alone_pass(a, 0);
	assert_null(alone_answered(a, 30));
	fake_disk_set_cold(a->disk, false);
	a->load_waits = true;
	a->fetch_waits = false;
	alone_pass(a, 0);
	expect_list_in_answer(30, LARGE_VALUE);
}

/* Leaves the list 30 on the fetch lane, with all its values. */
static void begin_with_a_cold_list(void)
{
	restart_at_level(FEATURE_LEVEL_MOST);
	write_keys(KEYS, LARGE_VALUE);
	pass_seconds(10);
	fake_disk_set_cold(a->disk, true);
	a->fetch_waits = true;
	waits = 0;
	ask_for_list(30);
	assert_null(alone_answered(a, 30));
}

/* The cache keeps nothing, so the state lane would have to wait if it did the read again. */
static void a_cold_list_is_not_read_again_and_counts_for_the_bound(void **state)
{
	(void)state;
	begin_with_a_cold_list();
	assert_true(a->replica->metrics->value_misses_total->value >= KEYS);
	assert_true(a->replica->load_lanes[0].bytes > (size_t)KEYS * LARGE_VALUE);
	a->fetch_waits = false;
	alone_pass(a, 0);
	expect_list_in_answer(30, LARGE_VALUE);
	assert_int_equal(waits, 0);
	assert_int_equal(a->replica->load_lanes[0].bytes, 0);
}

static void expect_the_cold_list_to_find_damage(void)
{
	a->may_die = true;
	a->fetch_waits = false;
	alone_pass(a, 0);
	assert_true(a->died);
	assert_true(alone_answered(a, 30) == NULL || alone_answered(a, 30)->error != ERR_OK);
}

static void the_fetch_lane_passes_no_damaged_value_on(void **state)
{
	(void)state;
	begin_with_a_cold_list();
	fake_disk_flip(a->disk, "first/values.0000000000000009", LARGE_VALUE / 2, 1);
	expect_the_cold_list_to_find_damage();
}

static void the_fetch_lane_leaves_out_no_unreadable_value(void **state)
{
	(void)state;
	begin_with_a_cold_list();
	fake_disk_fail_reads(a->disk, "first/values.0000000000000009", LARGE_VALUE / 2, 100);
	expect_the_cold_list_to_find_damage();
}

static void a_load_lane_passes_no_damaged_value_on(void **state)
{
	(void)state;
	begin_with_a_waiting_list();
	fake_disk_flip(a->disk, "first/values.0000000000000009", LARGE_VALUE / 2, 1);
	a->may_die = true;
	a->load_waits = false;
	alone_pass(a, 0);
	assert_true(a->died);
	assert_true(alone_answered(a, 30) == NULL || alone_answered(a, 30)->error != ERR_OK);
}

/* The second lane has the later keys, and is done first. */
static void two_lanes_share_a_list_and_either_can_fail_it(void **state)
{
	(void)state;
	a->load_lanes = 2;
	restart_at_level(FEATURE_LEVEL_MOST);
	a->replica->o.placeholders_from = 1;
	write_keys(KEYS, LARGE_VALUE);
	pass_seconds(1);
	for (uint64_t id = 30; id < 32; id++) {
		a->load_waits = true;
		ask_for_list(id);
		assert_null(alone_answered(a, id));
		/* Only the next list reads this byte. */
		if (id == 30)
			fake_disk_flip(a->disk, "first/values.0000000000000009", LARGE_VALUE / 2, 1);
		a->may_die = id == 31;
		a->load_waits = false;
		alone_pass(a, 0);
	}
	expect_list_in_answer(30, LARGE_VALUE);
	assert_true(a->died);
}

/* --- background work --- */

/* Nothing is cached from now on, and the device does not answer background work. */
static void block_the_device(void)
{
	fake_disk_set_cold(a->disk, true);
	a->prefetch_waits = true;
	waits = 0;
}

/* Meanwhile a client writes, and reads a cold value. Then the device answers. */
static void expect_only_background_work_to_wait(bool (*is_done)(void))
{
	pass_seconds(3);
	assert_int_equal(waits, 0);
	assert_false(is_done());
	alone_write(a, 20, "other");
	ask_for_key(KEYS - 1);
	alone_pass(a, 0);
	assert_int_equal(alone_answered(a, 20)->error, ERR_OK);
	expect_value_in_answer(KEYS - 1, VALUE);
	waits = 0; /* this cache keeps nothing, not even for that read */
	a->prefetch_waits = false;
	for (int i = 0; i < 2000 && !is_done(); i++)
		alone_pass(a, 10);
	assert_true(is_done());
	assert_int_equal(waits, 0);
}

static void begin_with_keys(void)
{
	restart_at_level(FEATURE_LEVEL_MOST);
	write_keys(KEYS, VALUE);
	pass_seconds(1);
}

static bool has_scrubbed(void)
{
	return a->replica->metrics->scrubs_total->value > 0;
}

static void a_scrub_waits_for_the_device_alone(void **state)
{
	(void)state;
	begin_with_keys();
	block_the_device();
	a->replica->o.scrub = span_ms(1000000);
	a->replica->o.scrub_bytes = VALUE / 2; /* so a frame takes two reads */
	expect_only_background_work_to_wait(has_scrubbed);
}

static bool has_moved_values(void)
{
	return a->replica->metrics->value_moved_bytes_total->value > 0;
}

/* Only the device has the bad byte, in the key of a frame. So the scrub and then the collector go by the rows. */
static void a_damaged_file_is_found_and_emptied_without_a_wait(void **state)
{
	(void)state;
	begin_with_keys();
	fake_disk_rot(a->disk, "first/values.0000000000000001", VALUE_FRAME_HEAD_BYTES, 1);
	block_the_device();
	a->replica->o.scrub = span_ms(1000000);
	expect_only_background_work_to_wait(has_moved_values);
	pass_seconds(3);
	assert_true(has_scrubbed());
	assert_null(ledger_find(&a->replica->kv->values.ledger, 1));
	assert_int_equal(waits, 0);
	assert_int_equal(list_at(a->replica->meta.revision), ERR_OK);
}

static void the_collector_waits_for_the_device_alone(void **state)
{
	char key[16];

	(void)state;
	begin_with_keys();
	block_the_device();
	for (unsigned i = 0; i < 10 * KEYS; i++) {
		snprintf(key, sizeof(key), "more%u", i % 4 == 0 ? i : 0);
		alone_write_bytes(a, 1, key, VALUE);
		alone_forget_answers(a);
	}
	expect_only_background_work_to_wait(has_moved_values);
	assert_int_equal(list_at(a->replica->meta.revision), ERR_OK);
}

static bool has_purged(void)
{
	return purger_view(a->replica).purged > 0;
}

static void the_blanker_waits_for_the_device_alone(void **state)
{
	(void)state;
	begin_with_keys();
	write_keys(1, VALUE);
	write_keys(1, VALUE);
	alone_compact(a, 30, a->replica->meta.revision);
	pass_seconds(1);
	block_the_device();
	alone_ask(a, 31, REQUEST_DEFRAGMENT);
	expect_only_background_work_to_wait(has_purged);
	assert_int_equal(list_at(a->replica->meta.revision), ERR_OK);
}

static bool has_backup(void)
{
	return a->stream_over;
}

static void ask_for_backup(uint64_t id)
{
	alone_ask(a, id, REQUEST_BACKUP);
	replica_credit(a->replica, ALONE_CLIENT, id, (uint32_t)MIB);
	alone_pass(a, 0);
}

static void expect_sound_backup(void)
{
	struct image_load *load = image_load_begin(NULL, FEATURE_LEVEL_MOST);

	assert_int_equal(image_load_frames(load, buf_bytes(&a->stream)), ERR_OK);
	assert_int_equal(image_load_end(load), ERR_OK);
	image_load_free(load);
}

static void a_backup_waits_for_the_device_alone(void **state)
{
	(void)state;
	begin_with_keys();
	block_the_device();
	ask_for_backup(30);
	write_keys(KEYS / 2, 1);
	expect_only_background_work_to_wait(has_backup);
	expect_sound_backup();
}

static void a_backup_fetches_the_values_of_a_slice_together(void **state)
{
	struct buf trace = { 0 };

	(void)state;
	begin_with_keys();
	block_the_device();
	ask_for_backup(30);
	fake_disk_trace(a->disk, &trace);
	a->prefetch_waits = false;
	alone_pass(a, 0);
	fake_disk_trace(a->disk, NULL);
	assert_string_equal(buf_text(&trace), "aaaaaaaaaaaarrrrrrrrrrrr");
	expect_sound_backup();
	buf_free(&trace);
}

static void a_backup_may_begin_while_the_last_one_waits_for_the_device(void **state)
{
	(void)state;
	begin_with_keys();
	block_the_device();
	ask_for_backup(30);
	replica_cancel(a->replica, ALONE_CLIENT, 30);
	write_keys(KEYS / 2, 2 * VALUE);
	ask_for_backup(31);
	expect_only_background_work_to_wait(has_backup);
	expect_sound_backup();
}

/* One step that reads the first byte of the first value file, and the wait for what it has ordered. */
static enum err read_in_a_step(struct prefetcher *p)
{
	uint8_t byte;
	enum err e;

	prefetcher_begin_step(a->replica, p);
	e = prefetch_read(
	    kv_values(a->replica->kv), (struct value_place){ 1, 0, 1 }, VALUE_FROM_DEVICE, &byte);
	prefetcher_end_step(a->replica, p);
	prefetcher_submit(a->replica, p);
	alone_pass(a, 0);
	return e;
}

static void a_prefetch_does_not_outlive_its_table(void **state)
{
	struct prefetcher p = { 0 };

	(void)state;
	begin_with_keys();
	alone_compact(a, 30, a->replica->meta.revision);
	assert_int_equal(read_in_a_step(&p), ERR_BUSY);
	alone_ask(a, 31, REQUEST_DEFRAGMENT);
	pass_seconds(20);
	assert_int_equal(mem_tables_adopted(a->tables), 1);
	assert_int_equal(read_in_a_step(&p), ERR_BUSY);
	assert_int_equal(read_in_a_step(&p), ERR_OK);
	prefetcher_fini(&p);
}

/* --- the rebuild --- */

static bool expect_stub(void *arg, struct bytes key, struct bytes row)
{
	(void)key;
	assert_true(row_is_stub(row));
	++*(unsigned *)arg;
	return true;
}

static void expect_rebuilt(void)
{
	struct table *t = mem_tables_in_force(a->tables);
	struct kv_hash hash = drive_hash(t);
	unsigned stubs = 0;

	assert_int_equal(mem_tables_adopted(a->tables), 1);
	assert_memory_equal(&hash, &a->replica->meta.hash, sizeof(hash));
	assert_int_equal(table_scan(t, TABLE_KEYS, bytes_text(""), expect_stub, &stubs), ERR_OK);
	assert_int_equal(stubs, KEYS);
	assert_int_equal(list_at(a->replica->meta.revision), ERR_OK);
	assert_int_equal(a->replica->metrics->rebuild_pending->value, 0);
}

/* The node is about to raise its level, and its state lane waits. */
static void begin_with_a_large_state(void)
{
	static struct table_ops large;

	restart_at_level(FEATURE_LEVEL_VALUE_FILES - 1);
	write_keys(KEYS, 100 * VALUE);
	large = *a->replica->table->ops;
	large.facts = facts_of_large;
	a->replica->table->ops = &large;
	a->level_most = FEATURE_LEVEL_VALUE_FILES;
	a->state_waits = true;
	alone_kill(a);
	for (int i = 0; mem_tables_beside(a->tables) == 0; i++) {
		assert_true(i < 100);
		alone_pass(a, 100);
		alone_state_turn(a);
	}
}

static void a_large_state_is_rebuilt_into_value_files_while_it_is_written(void **state)
{
	uint64_t id = 0, before;

	(void)state;
	begin_with_a_large_state();
	before = a->replica->meta.revision;
	while (mem_tables_adopted(a->tables) == 0) {
		assert_true(++id < 100);
		alone_write_bytes(a, id, key_of(id * 5), VALUE + (size_t)id);
		alone_state_turn(a);
		alone_state_turn(a);
	}
	assert_true(id > 3);
	a->state_waits = false;
	pass_seconds(2);
	for (; id > 0; id--)
		assert_int_equal(alone_answered(a, id)->error, ERR_OK);
	expect_rebuilt();
	alone_forget_answers(a);
	write_keys(KEYS, VALUE);
	pass_seconds(2);
	alone_kill(a);
	pass_seconds(2);
	expect_rebuilt();
	for (uint64_t revision = before; revision <= a->replica->meta.revision; revision++)
		assert_int_equal(list_at(revision), ERR_OK);
}

static void the_values_of_a_rebuilt_state_are_durable_when_it_is_adopted(void **state)
{
	struct random r = { 1 };

	(void)state;
	begin_with_a_large_state();
	for (int i = 0; mem_tables_adopted(a->tables) == 0; i++) {
		assert_true(i < 100);
		alone_state_turn(a);
	}
	replica_close(a->replica);
	a->replica = NULL;
	fake_disk_after_power_cut(a->disk, &r, 0);
	a->state_waits = false;
	alone_kill(a);
	pass_seconds(2);
	expect_rebuilt();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(files_go_when_the_window_ages_and_their_commit_is_durable),
		TEST(files_go_in_order_while_writes_come),
		TEST(the_floor_stays_above_removed_files_after_a_restart),
		TEST(the_window_gives_up_its_files_before_the_disk_is_full),
		TEST(a_full_disk_is_collected_without_writes),
		TEST(reads_that_miss_the_cache_wait_together_and_hold_up_nothing),
		TEST(reads_whose_time_is_up_are_not_fetched),
		TEST(writes_and_small_lists_pass_a_large_one_whose_files_go_meanwhile),
		TEST(the_state_lane_reads_values_while_the_load_lanes_are_full),
		TEST(a_list_whose_values_are_cold_waits_on_the_fetch_lane),
		TEST(a_cold_list_is_not_read_again_and_counts_for_the_bound),
		TEST(the_fetch_lane_passes_no_damaged_value_on),
		TEST(the_fetch_lane_leaves_out_no_unreadable_value),
		TEST(a_load_lane_passes_no_damaged_value_on),
		TEST(two_lanes_share_a_list_and_either_can_fail_it),
		TEST(a_scrub_waits_for_the_device_alone),
		TEST(a_damaged_file_is_found_and_emptied_without_a_wait),
		TEST(the_collector_waits_for_the_device_alone),
		TEST(the_blanker_waits_for_the_device_alone),
		TEST(a_backup_waits_for_the_device_alone),
		TEST(a_backup_fetches_the_values_of_a_slice_together),
		TEST(a_backup_may_begin_while_the_last_one_waits_for_the_device),
		TEST(a_prefetch_does_not_outlive_its_table),
		TEST(a_large_state_is_rebuilt_into_value_files_while_it_is_written),
		TEST(the_values_of_a_rebuilt_state_are_durable_when_it_is_adopted),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("values_replica", tests, NULL, NULL);
}
