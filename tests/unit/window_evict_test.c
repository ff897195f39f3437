/*
 * links: worker/kv/ worker/replica/maintenance/window_files.c tests/common/fake_disk.c tests/common/mem_table.c tests/common/kv_drive.c
 *	tests/common/kv_random.c common/crc.c common/mem.c common/buf.c common/wire.c common/random.c common/disk.c common/err.c
 *	tests/unit/kept_log.c -lxxhash
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/fake_disk.h"
#include "tests/common/kv_drive.h"
#include "tests/common/kv_random.h"
#include "tests/common/mem_table.h"
#include "worker/kv/history/events.h"
#include "worker/replica/maintenance/window_files.h"

/* Two states get the same commands. The window of one evicts to its files, and must answer like the plain one. */
#define FIRST "window/0000000000000001"

static const struct window_owner owner = { 7, 8 };
static struct drive plain, evicting;
static struct fake_disk *disk;
static struct window_files *files;
static struct window *w; /* of `evicting` */
static struct disk_ops counting_ops;
static const struct disk_ops *fake_ops;
static uint64_t reads;

static enum err count_read(struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got)
{
	reads++;
	return fake_ops->read(f, offset, to, size, got);
}

static void load_window(void)
{
	files = window_files_new(
	    &(struct window_files_options){ .disk = fake_disk_of(disk), .file_bytes = 40000 });
	w = kv_window(evicting.kv);
	window_set_limit(w, UINT64_MAX);
	assert_int_equal(window_files_load(files, owner, w), ERR_OK);
}

static int setup(void **state)
{
	(void)state;
	disk = fake_disk_new();
	fake_ops = fake_disk_of(disk)->ops;
	counting_ops = *fake_ops;
	counting_ops.read = count_read;
	fake_disk_of(disk)->ops = &counting_ops;
	drive_start(&plain, mem_table_new());
	drive_start(&evicting, mem_table_new());
	drive_raise(&plain, FEATURE_LEVEL_REVISIONS);
	drive_raise(&evicting, FEATURE_LEVEL_REVISIONS);
	window_set_limit(kv_window(plain.kv), UINT64_MAX);
	load_window();
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	drive_stop(&plain);
	drive_stop(&evicting);
	mem_table_free(plain.table);
	mem_table_free(evicting.table);
	window_files_free(files);
	fake_disk_free(disk);
	return 0;
}

static uint64_t newest(void)
{
	return window_extent(w).newest;
}

static void save(void)
{
	assert_int_equal(window_files_save(files, owner, w), ERR_OK);
}

static void put_both(const char *key, const char *value)
{
	drive_put(&plain, key, value);
	drive_put(&evicting, key, value);
}

static void overwrite(const char *key, int times)
{
	char value[24];

	for (int i = 0; i < times; i++) {
		snprintf(value, sizeof(value), "value %d", i);
		put_both(key, value);
	}
}

/* Returns the error of the result. */
static enum err read_step(struct drive *d, struct kv_step step)
{
	struct buf steps = { 0 };

	kv_step_put(&steps, &step);
	drive_read(d, &steps);
	buf_free(&steps);
	return (enum err)d->result.error;
}

static struct kv_step get_at(const char *key, uint64_t revision)
{
	return (struct kv_step){
		.kind = STEP_GET, .key = bytes_text(key), .flags = KV_REVISION, .revision = revision
	};
}

/* Valid until the next call. */
static struct kv_step events_after(const char *prefix, uint64_t revision, uint32_t bytes)
{
	static struct buf keys, watch;

	buf_clear(&keys);
	buf_clear(&watch);
	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = bytes_text(prefix) });
	kv_watch_put(&watch, &(struct kv_watch){ .revision = revision,
				 .flags = WATCH_PUTS | WATCH_DELETES | WATCH_PREVIOUS,
				 .keys = buf_bytes(&keys) });
	return (struct kv_step){ .kind = STEP_EVENTS, .value = buf_bytes(&watch), .limit = bytes };
}

static void expect_same(struct kv_step step)
{
	assert_int_equal(read_step(&plain, step), ERR_OK);
	assert_int_equal(read_step(&evicting, step), ERR_OK);
	assert_true(bytes_equal(buf_bytes(&evicting.out), buf_bytes(&plain.out)));
}

static void expect_all_the_same(uint64_t revision)
{
	expect_same((struct kv_step){ .kind = STEP_RANGE, .flags = KV_REVISION, .revision = revision });
	expect_same((struct kv_step){ .kind = STEP_COUNT, .flags = KV_REVISION, .revision = revision });
	expect_same(events_after("", revision, 3000));
	expect_same(events_after("b/07", revision, 3000));
}

static void write_randomly(struct random *r)
{
	struct buf txn = { 0 }, command = { 0 };
	char key[8];

	kv_random_txn(r, newest(), true, &txn);
	kv_command_put(&command, &(struct kv_command){ .txn = buf_bytes(&txn) });
	drive_command(&plain, buf_bytes(&command), true);
	drive_command(&evicting, buf_bytes(&command), true);
	snprintf(key, sizeof(key), "b/%02d", (int)random_below(r, 10));
	overwrite(key, (int)random_below(r, 4));
	buf_free(&txn);
	buf_free(&command);
}

static void restart(void)
{
	save();
	window_files_free(files);
	drive_reopen(&evicting);
	load_window();
}

static void it_answers_like_a_window_in_memory(void **state)
{
	struct random r = { 3 };

	(void)state;
	for (int i = 1; i <= 3000; i++) {
		write_randomly(&r);
		if (random_below(&r, 5) == 0)
			save();
		if (i % 700 == 0)
			restart();
		if (i == 2900)
			assert_int_equal(window_files_clear(files, w), ERR_OK);
		if (i > 1000 && i % 100 == 0)
			window_drop_below(w, newest() - 1000);
		expect_all_the_same(newest() - random_below(&r, newest() - window_extent(w).base + 1));
	}
	assert_true(reads > 10000);
	window_drop_below(w, newest());
	assert_in_range(window_extent(w).evicted_bytes, 0, 100);
}

static void an_overwrite_keeps_little_memory_whatever_its_size(void **state)
{
	static char value[5000];

	(void)state;
	memset(value, 'v', sizeof(value) - 1);
	for (int i = 0; i < 1000; i++)
		put_both("k", value);
	assert_int_equal(window_extent(w).evicted_bytes, 0);
	for (int life = 0; life < 2; life++, restart()) {
		save();
		assert_in_range(window_extent(w).bytes, 999 * 5000, 999 * 5100);
		assert_in_range(window_extent(w).bytes - window_extent(w).evicted_bytes, 1, 999 * 26);
	}
}

static void a_key_costs_one_read_however_often_it_has_changed(void **state)
{
	(void)state;
	overwrite("k", 5000);
	save();
	reads = 0;
	expect_same(get_at("k", 3));
	expect_same((struct kv_step){ .kind = STEP_COUNT, .flags = KV_REVISION, .revision = 1 });
	assert_int_equal(reads, 1);
}

static void a_watch_reads_many_revisions_at_a_time(void **state)
{
	(void)state;
	overwrite("a", 20);
	overwrite("b", 5000);
	save();
	reads = 0;
	expect_same(events_after("a", 1, 100000));
	assert_in_range(reads, 20, 70);
}

static void large_past_records_count_for_the_limits_of_a_read(void **state)
{
	static char value[1024 * 1024];
	struct buf steps = { 0 };
	struct kv_step page = { .kind = STEP_RANGE, .flags = KV_REVISION | KV_KEYS_ONLY, .revision = 4 };

	(void)state;
	memset(value, 'v', sizeof(value) - 1);
	for (int i = 0; i < 6; i++)
		put_both((const char *[]){ "a", "b", "c" }[i % 3], i < 3 ? value : "small");
	save();
	for (int i = 0; i < 100; i++)
		kv_step_put(&steps, &page);
	assert_int_equal(drive_read(&evicting, &steps)->error, ERR_TOO_LARGE);
	assert_int_equal(evicting.result.failed_guard, BOUND_VISIT_BYTES);
	buf_free(&steps);
}

static void a_watch_passes_over_a_bounded_number_of_bytes_at_a_time(void **state)
{
	static char value[1024 * 1024];

	(void)state;
	memset(value, 'v', sizeof(value) - 1);
	put_both("a", "first");
	for (int i = 0; i < 30; i++)
		put_both("b", value);
	save();
	reads = 0;
	assert_int_equal(read_step(&evicting, events_after("a", 1, 100000)), ERR_OK);
	assert_in_range(reads, 10, 18);
}

static void a_transaction_and_a_piece_look_up_a_bounded_number_of_records(void **state)
{
	struct kv_step page = { .kind = STEP_RANGE, .flags = KV_REVISION | KV_KEYS_ONLY, .revision = 10001 };
	struct buf steps = { 0 };
	char key[16];

	(void)state;
	for (int i = 0; i < 15000; i++) {
		snprintf(key, sizeof(key), "%d", i % 5000);
		put_both(key, "v");
	}
	save();
	reads = 0;
	for (int i = 0; i < 50; i++)
		kv_step_put(&steps, &page);
	assert_int_equal(drive_read(&evicting, &steps)->error, ERR_TOO_LARGE);
	assert_in_range(reads, 16000, 16384);
	buf_free(&steps);
	reads = 0;
	assert_int_equal(read_step(&evicting, events_after("", 5001, UINT32_MAX)), ERR_OK);
	assert_in_range(reads, 1000, 1100);
}

static void one_put_drops_little_of_a_full_window(void **state)
{
	(void)state;
	window_set_limit(w, 256 * 1024);
	for (int i = 0; i < 10000; i++) {
		uint64_t base = window_extent(w).base;

		drive_put(&evicting, "k", "1234");
		save();
		assert_in_range(window_extent(w).base - base, 0, 3);
	}
	assert_true(window_extent(w).base > 1);
}

static void only_the_newest_revisions_come_back_into_memory(void **state)
{
	static char value[1000 * 1000];

	(void)state;
	memset(value, 'v', sizeof(value) - 1);
	for (int i = 0; i < 80; i++) {
		put_both("k", value);
		save();
	}
	assert_int_equal(window_files_clear(files, w), ERR_OK);
	assert_int_equal(window_extent(w).changes, WINDOW_RECALL_BYTES_MAX / sizeof(value));
	expect_same(get_at("k", window_extent(w).base));
}

/* The revisions 3 to 5 overwrite the key, and are in the file. Revision 6 is in memory. */
static void fill_one_file(void)
{
	teardown(NULL);
	setup(NULL);
	overwrite("k", 4);
	save();
	put_both("k", "last");
}

static void any_damaged_byte_raises_the_floor_or_is_not_needed(void **state)
{
	size_t size, noticed = 0;

	(void)state;
	fill_one_file();
	size = fake_disk_file(disk, FIRST).size;
	for (size_t at = 0; at < 2 * size; at++) {
		struct kv_step step = at < size ? events_after("", 1, 3000) : get_at("k", 3);

		fill_one_file();
		fake_disk_flip(disk, FIRST, at % size, 1);
		if (read_step(&evicting, step) == ERR_OK) {
			expect_same(step);
			continue;
		}
		noticed++;
		assert_int_equal(evicting.result.error, ERR_COMPACTED);
		assert_int_equal(evicting.result.present, 5);
		expect_all_the_same(5);
		save();
		assert_null(fake_disk_file(disk, FIRST).data);
		expect_all_the_same(5);
	}
	assert_in_range(noticed, size / 2, 2 * size);
}

static void another_revision_in_its_place_is_noticed(void **state)
{
	struct buf copy = { 0 };
	size_t each;

	(void)state;
	overwrite("k", 2);
	save();
	each = fake_disk_file(disk, FIRST).size;
	put_both("k", "value 2");
	save();
	each = fake_disk_file(disk, FIRST).size - each;
	buf_append(&copy, fake_disk_file(disk, FIRST));
	/* Revision 3 moves to the place of revision 4, with the CRCs on both sides. */
	memmove(copy.data + copy.size - each - 4, copy.data + copy.size - 2 * each - 4, each + 4);
	fake_disk_put(disk, FIRST ".copy", buf_bytes(&copy));
	assert_int_equal(disk_rename(fake_disk_of(disk), FIRST ".copy", FIRST), ERR_OK);
	assert_int_equal(read_step(&evicting, get_at("k", 3)), ERR_COMPACTED);
	buf_free(&copy);
}

static void a_file_of_another_cluster_in_its_place_is_noticed(void **state)
{
	struct buf foreign = { 0 };

	(void)state;
	evicting.time_ms += 1000;
	overwrite("k", 4);
	save();
	buf_append(&foreign, fake_disk_file(disk, FIRST));
	fill_one_file();
	fake_disk_put(disk, FIRST ".copy", buf_bytes(&foreign));
	assert_int_equal(disk_rename(fake_disk_of(disk), FIRST ".copy", FIRST), ERR_OK);
	assert_int_equal(read_step(&evicting, get_at("k", 3)), ERR_COMPACTED);
	buf_free(&foreign);
}

static void it_comes_back_into_memory_when_the_disk_is_full(void **state)
{
	(void)state;
	overwrite("k", 100);
	save();
	overwrite("k", 100);
	fake_disk_set_free(disk, 10);
	assert_int_equal(window_files_save(files, owner, w), ERR_NO_SPACE);
	assert_int_equal(window_files_clear(files, w), ERR_OK);
	assert_null(fake_disk_file(disk, FIRST).data);
	overwrite("k", 3);
	for (uint64_t revision = 1; revision <= newest(); revision++)
		expect_all_the_same(revision);
}

static void damage_that_is_found_on_the_way_back_into_memory_raises_the_floor(void **state)
{
	(void)state;
	fill_one_file();
	fake_disk_flip(disk, FIRST, fake_disk_file(disk, FIRST).size - 10, 1);
	assert_int_equal(window_files_clear(files, w), ERR_OK);
	assert_int_equal(kv_floor(evicting.kv), 5);
	expect_all_the_same(5);
}

/* After a crash, the old file reaches beyond the state, and the new one has those revisions again. */
static void files_that_overlap_are_read_rightly(void **state)
{
	(void)state;
	overwrite("k", 10);
	save();
	for (uint64_t revision = newest() + 1; revision < 20; revision++) {
		struct window_revision copy;

		assert_int_equal(window_at(w, 5, &copy), ERR_OK);
		copy.number = revision;
		assert_true(window_append(w, &copy));
	}
	restart();
	overwrite("other", 20);
	restart();
	for (uint64_t revision = 1; revision <= newest(); revision++)
		expect_all_the_same(revision);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(it_answers_like_a_window_in_memory),
		TEST(an_overwrite_keeps_little_memory_whatever_its_size),
		TEST(a_key_costs_one_read_however_often_it_has_changed),
		TEST(a_watch_reads_many_revisions_at_a_time),
		TEST(large_past_records_count_for_the_limits_of_a_read),
		TEST(a_watch_passes_over_a_bounded_number_of_bytes_at_a_time),
		TEST(any_damaged_byte_raises_the_floor_or_is_not_needed),
		TEST(another_revision_in_its_place_is_noticed),
		TEST(a_file_of_another_cluster_in_its_place_is_noticed),
		TEST(a_transaction_and_a_piece_look_up_a_bounded_number_of_records),
		TEST(one_put_drops_little_of_a_full_window),
		TEST(only_the_newest_revisions_come_back_into_memory),
		TEST(it_comes_back_into_memory_when_the_disk_is_full),
		TEST(damage_that_is_found_on_the_way_back_into_memory_raises_the_floor),
		TEST(files_that_overlap_are_read_rightly),
	};

	return cmocka_run_group_tests_name("window_evict", tests, NULL, NULL);
}
