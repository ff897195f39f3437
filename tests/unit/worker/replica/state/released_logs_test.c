/*
 * Logs that the releases themselves have written replay to the hash that they reported. tests/promises/write_released_log.py adds one.
 */
#include <glob.h>
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/os/file.h"
#include "tests/common/fake_disk.h"
#include "tests/common/mem_table.h"
#include "worker/kv/hash.h"
#include "worker/log/wal.h"
#include "worker/replica/state/apply_entry.h"

#define FOLDERS "tests/released_logs/*"

static struct buf read_whole_file(const char *path)
{
	struct buf all = { 0 };

	assert_int_equal(file_read(path, INT32_MAX, 0, &all, NULL), FILE_OK);
	return all;
}

static struct fake_disk *load_segments(const char *folder)
{
	struct fake_disk *disk = fake_disk_new();
	char *pattern = xasprintf("%s/log/*", folder);
	glob_t found;

	assert_int_equal(disk_make_dir(fake_disk_of(disk), "log"), ERR_OK);
	assert_int_equal(glob(pattern, 0, NULL, &found), 0);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		struct buf segment = read_whole_file(found.gl_pathv[i]);

		fake_disk_put(disk, found.gl_pathv[i] + strlen(folder) + 1, buf_bytes(&segment));
		buf_free(&segment);
	}
	globfree(&found);
	free(pattern);
	return disk;
}

static void replay_until(struct wal *log, struct kv *kv, uint64_t last)
{
	struct kv_changes *changes = kv_changes_new();

	for (uint64_t index = 1; index <= last; index++) {
		struct entries one = { 0 };
		struct buf result = { 0 };

		assert_int_equal(wal_read(log, index, 1, &one), ERR_OK);
		assert_int_equal(apply_entry(kv, &one.data[0], changes, &result), ERR_OK);
		assert_int_equal(kv_commit(kv), ERR_OK);
		buf_free(&result);
		entries_free(&one);
	}
	kv_changes_free(changes);
}

/* Returns its feature level. */
static unsigned check_released_log(const char *folder)
{
	struct fake_disk *disk = load_segments(folder);
	struct wal_options o = { .disk = fake_disk_of(disk), .segment_bytes = WAL_SEGMENT_LEAST };
	struct table *table = mem_table_new();
	char *path = xasprintf("%s/state", folder), *rest, *replayed;
	struct buf reported = read_whole_file(path);
	struct wal_found found;
	struct kv_meta meta;
	struct wal *log;
	struct kv *kv;

	print_message("%s\n", folder);
	o.cluster = strtoull(buf_text(&reported), &rest, 16);
	o.incarnation = strtoull(rest, &rest, 16);
	assert_int_equal(wal_open(&log, &o, &found), ERR_OK);
	assert_int_equal(kv_open(&kv, table), ERR_OK);
	replay_until(log, kv, strtoull(rest, NULL, 10));
	meta = *kv_meta(kv);
	replayed = xasprintf(" %" PRIu64 " %u %016" PRIx64 "%016" PRIx64 "\n", meta.applied_index,
	    (unsigned)meta.level, kv_state_hash(&meta).high, kv_state_hash(&meta).low);
	assert_string_equal(replayed, rest);
	free(replayed);
	kv_close(kv);
	wal_found_free(&found);
	wal_close(log);
	buf_free(&reported);
	free(path);
	mem_table_free(table);
	fake_disk_free(disk);
	return meta.level;
}

static void each_released_level_replays_to_its_hash(void **state)
{
	static const unsigned released[] = { 0, 1, 4, 8, 12, 13, 14, 17, FEATURE_LEVEL_PREVIOUS };
	bool seen[FEATURE_LEVEL_MOST + 1] = { false };
	glob_t found;

	(void)state;
	assert_int_equal(glob(FOLDERS, 0, NULL, &found), 0);
	for (size_t i = 0; i < found.gl_pathc; i++)
		seen[check_released_log(found.gl_pathv[i])] = true;
	globfree(&found);
	for (size_t i = 0; i < countof(released); i++)
		assert_true(seen[released[i]]);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(each_released_level_replays_to_its_hash) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
