/* A state on a device that fails or loses writes. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/store_case.h"
#include "worker/kv/values/value_files.h"

#define PAGE 4096
#define KEYS 2000
#define VALUE_BYTES 200

/* ---- Linux after a failed write: the pages stay cached and count as clean, and only one sync reports it ---- */

static struct {
	char path[512];
	struct buf device; /* the file as the device has it */
	struct buf cached; /* the file as it was when the sync failed; empty: the cache has nothing more */
	bool fails; /* the next sync of the file */
	unsigned drops; /* of its cache */
} sick;

static void read_file(const char *path, struct buf *out)
{
	int fd = open(path, O_RDONLY);
	struct stat st;

	assert_int_equal(fstat(fd, &st), 0);
	buf_clear(out);
	assert_int_equal(pread(fd, buf_extend(out, (size_t)st.st_size), (size_t)st.st_size, 0), st.st_size);
	close(fd);
}

static void write_at(const char *path, size_t offset, const void *from, size_t size)
{
	int fd = open(path, O_WRONLY);

	assert_int_equal(pwrite(fd, from, size, (off_t)offset), size);
	close(fd);
}

static void state_path(char *out, size_t size, const char *name)
{
	char *dir = realpath(store_dir, NULL);

	snprintf(out, size, "%s/%s", dir, name);
	free(dir);
}

static void fail_next_sync(const char *name)
{
	state_path(sick.path, sizeof(sick.path), name);
	read_file(sick.path, &sick.device);
	sick.fails = true;
}

static bool is_sick(int fd)
{
	char path[sizeof(sick.path)];

	store_path_of(fd, path, sizeof(path));
	return strcmp(path, sick.path) == 0;
}

/* Pages that nobody has changed since the failure return to what the device has. */
static void drop_clean_pages(void)
{
	struct buf now = { 0 };

	if (sick.cached.size == 0)
		return;
	read_file(sick.path, &now);
	if (sick.device.size < sick.cached.size)
		buf_extend(&sick.device, sick.cached.size - sick.device.size);
	for (size_t at = 0; at + PAGE <= sick.cached.size && at + PAGE <= now.size; at += PAGE)
		if (memcmp(now.data + at, sick.cached.data + at, PAGE) == 0)
			write_at(sick.path, at, sick.device.data + at, PAGE);
	buf_clear(&sick.cached);
	buf_free(&now);
}

int fdatasync(int fd)
{
	if (!sick.fails || !is_sick(fd))
		return (int)syscall(SYS_fdatasync, fd);
	sick.fails = false;
	read_file(sick.path, &sick.cached);
	errno = EIO;
	return -1;
}

int posix_fadvise(int fd, off_t offset, off_t size, int advice)
{
	if (advice == POSIX_FADV_DONTNEED && offset == 0 && size == 0 && is_sick(fd)) {
		sick.drops++;
		drop_clean_pages();
	}
	return 0;
}

static int heal(void **state)
{
	buf_free(&sick.device);
	buf_free(&sick.cached);
	memset(&sick, 0, sizeof(sick));
	return store_teardown(state);
}

/* ---- records ---- */

static struct bytes key_of(char *key, int number)
{
	return bytes_of(key, (size_t)sprintf(key, "k%05d", number));
}

static void put_all(struct table *t, char letter)
{
	char key[16], value[VALUE_BYTES];

	memset(value, letter, sizeof(value));
	for (int i = 0; i < KEYS; i++)
		assert_int_equal(
		    table_put(t, TABLE_KEYS, key_of(key, i), bytes_of(value, sizeof(value))), ERR_OK);
	assert_int_equal(table_commit(t), ERR_OK);
}

static int count_with(struct table *t, char letter)
{
	struct buf record = { 0 };
	char key[16];
	int count = 0;

	for (int i = 0; i < KEYS; i++) {
		buf_clear(&record);
		assert_int_equal(table_get(t, TABLE_KEYS, key_of(key, i), &record), ERR_OK);
		count += record.data[0] == (uint8_t)letter;
	}
	buf_free(&record);
	return count;
}

static struct table *enter_filled(void)
{
	struct table *t = store_enter();

	put_all(t, 'o');
	assert_int_equal(table_checkpoint(t), ERR_OK);
	return t;
}

static struct table *reboot(struct table *t)
{
	store_leave(t);
	drop_clean_pages();
	return store_enter();
}

/* ---- the end of the log ---- */

/* What a crash has left behind the end could later be taken for the continuation of new records. */
static void start_erases_the_rest_of_the_log_without_writing_it(void **state)
{
	char path[sizeof(sick.path)];
	struct buf before = { 0 }, after = { 0 };
	struct table *t;
	struct stat st;

	(void)state;
	store_leave(enter_filled());
	state_path(path, sizeof(path), "state.0/log.0000000001");
	read_file(path, &before);
	write_at(path, before.size / 2, "rest", 4);
	write_at(path, before.size - 4, "rest", 4);
	t = store_enter();
	assert_int_equal(count_with(t, 'o'), KEYS);
	read_file(path, &after);
	assert_int_equal(after.size, before.size);
	assert_null(memmem(after.data, after.size, "rest", 4));
	assert_int_equal(stat(path, &st), 0);
	assert_in_range(st.st_blocks * 512, 0, after.size / 2);
	store_leave(t);
	buf_free(&before);
	buf_free(&after);
}

/* ---- failed writes ---- */

static void d6_pages_that_only_the_cache_has_are_redone(void **state)
{
	struct table *t = enter_filled();

	(void)state;
	fail_next_sync("state.0/state.db");
	put_all(t, 'n');
	assert_int_equal(table_checkpoint(t), ERR_IO);
	store_leave(t);
	t = store_enter();
	assert_int_equal(table_checkpoint(t), ERR_OK);
	t = reboot(t);
	assert_int_equal(count_with(t, 'n'), KEYS);
	store_leave(t);
}

static void d6_log_that_only_the_cache_has_is_not_built_upon(void **state)
{
	struct table *t = enter_filled();

	(void)state;
	fail_next_sync("state.0/log.0000000001");
	put_all(t, 'n');
	assert_int_equal(table_flush(t), ERR_IO);
	store_leave(t);
	t = store_enter();
	assert_int_equal(count_with(t, 'o'), KEYS);
	put_all(t, 'l');
	assert_int_equal(table_checkpoint(t), ERR_OK);
	t = reboot(t);
	assert_int_equal(count_with(t, 'l'), KEYS);
	store_leave(t);
}

static void d6_no_sync_succeeds_behind_a_failed_one(void **state)
{
	struct table *t = enter_filled();

	(void)state;
	fail_next_sync("state.0/log.0000000001");
	put_all(t, 'n');
	assert_int_equal(table_flush(t), ERR_IO);
	assert_int_equal(table_flush(t), ERR_IO);
	assert_int_equal(table_checkpoint(t), ERR_IO);
	store_leave(t);
}

/* The write has failed in the background, and the process that made it is gone. */
static void d6_error_that_nobody_has_seen_does_not_fail_the_start(void **state)
{
	struct table *t = enter_filled();
	char mark[sizeof(sick.path)];

	(void)state;
	store_leave(t);
	state_path(mark, sizeof(mark), "state.0/closed");
	assert_int_equal(unlink(mark), 0);
	fail_next_sync("state.0/state.db");
	t = store_enter();
	assert_false(sick.fails);
	assert_int_equal(count_with(t, 'o'), KEYS);
	store_leave(t);
}

static void d6_pages_that_fail_while_the_state_is_closed_are_redone(void **state)
{
	struct table *t = enter_filled();

	(void)state;
	fail_next_sync("state.0/state.db");
	put_all(t, 'n');
	store_leave(t);
	assert_false(sick.fails);
	t = reboot(store_enter());
	assert_int_equal(count_with(t, 'n'), KEYS);
	store_leave(t);
}

static void cache_outlives_an_orderly_close_until_the_file_changes(void **state)
{
	struct table *t = enter_filled();
	struct stat closed, changed;

	(void)state;
	state_path(sick.path, sizeof(sick.path), "state.0/state.db");
	store_leave(reboot(t));
	assert_int_equal(sick.drops, 0);
	/* As an earlier version would, which knows no mark. */
	assert_int_equal(stat(sick.path, &closed), 0);
	read_file(sick.path, &sick.device);
	do {
		write_at(sick.path, 0, sick.device.data, PAGE);
		assert_int_equal(stat(sick.path, &changed), 0);
	} while (memcmp(&closed.st_ctim, &changed.st_ctim, sizeof(closed.st_ctim)) == 0);
	store_leave(store_enter());
	assert_int_equal(sick.drops, 1);
}

static void failed_sync_of_a_new_state_leaves_the_one_in_force_at_work(void **state)
{
	struct table *t = enter_filled(), *fresh;

	(void)state;
	assert_int_equal(tables_make(store_tables, &fresh), ERR_OK);
	fail_next_sync("state.1/state.db");
	put_all(fresh, 'f');
	assert_int_equal(table_checkpoint(fresh), ERR_IO);
	assert_int_equal(tables_adopt(store_tables, fresh), ERR_IO);
	tables_drop(store_tables, fresh);
	put_all(t, 'n');
	assert_int_equal(table_checkpoint(t), ERR_OK);
	store_leave(t);
}

/* ---- lost writes ---- */

#define SLICE ((size_t)8 * PAGE)

static enum err read_back_by(struct table *t, bool fetches)
{
	uint64_t offset = 0;
	bool more = true;
	enum err e = ERR_OK;

	while (e == ERR_OK && more) {
		struct value_fetch *fetch = fetches ? table_plan_read_back(t, offset, SLICE) : NULL;

		if (fetches)
			fetch->wait(fetch);
		e = table_read_back(t, fetch, &offset, SLICE, &more);
		free(fetch);
	}
	if (e == ERR_OK)
		assert_true(offset >= (uint64_t)KEYS * VALUE_BYTES);
	return e;
}

static enum err read_all_back(struct table *t)
{
	enum err e = read_back_by(t, true);

	assert_int_equal(read_back_by(t, false), e);
	return e;
}

/* The file is zeros while the pages are compared, so another read of the device would find damage. */
static void fetched_pages_are_not_read_again_although_they_change_meanwhile(void **state)
{
	static const uint8_t zeros[SLICE];
	struct table *t = enter_filled();
	struct value_fetch *fetch = table_plan_read_back(t, 0, SLICE);
	char path[sizeof(sick.path)];
	struct buf content = { 0 };
	uint64_t offset = 0;
	bool more;

	(void)state;
	fetch->wait(fetch);
	put_all(t, 'n');
	assert_int_equal(table_checkpoint(t), ERR_OK);
	state_path(path, sizeof(path), "state.0/state.db");
	read_file(path, &content);
	write_at(path, 0, zeros, SLICE);
	assert_int_equal(table_read_back(t, fetch, &offset, SLICE, &more), ERR_OK);
	assert_int_equal(offset, SLICE);
	write_at(path, 0, content.data, SLICE);
	free(fetch);
	buf_free(&content);
	store_leave(t);
}

static void changed_pages_are_no_damage(void **state)
{
	struct table *t = enter_filled();
	char key[16];

	(void)state;
	assert_int_equal(read_all_back(t), ERR_OK);
	put_all(t, 'n');
	assert_int_equal(read_all_back(t), ERR_OK);
	for (int i = 0; i < KEYS / 2; i++)
		assert_int_equal(table_remove(t, TABLE_KEYS, key_of(key, i)), ERR_OK);
	assert_int_equal(table_checkpoint(t), ERR_OK);
	assert_int_equal(read_all_back(t), ERR_OK);
	t = reboot(t);
	assert_int_equal(read_all_back(t), ERR_OK);
	store_leave(t);
}

/* The cache still has the right page, so every read gives the right record. */
static void page_that_the_device_has_lost_is_damage(void **state)
{
	struct table *t = enter_filled();
	char path[sizeof(sick.path)];
	struct buf before = { 0 };

	(void)state;
	state_path(path, sizeof(path), "state.0/state.db");
	read_file(path, &before);
	put_all(t, 'n');
	assert_int_equal(table_checkpoint(t), ERR_OK);
	write_at(path, before.size - PAGE, before.data + before.size - PAGE, PAGE);
	assert_int_equal(count_with(t, 'n'), KEYS);
	assert_int_equal(read_all_back(t), ERR_DAMAGED);
	buf_free(&before);
	store_leave(t);
}

static void bit_that_flips_under_a_cached_page_is_damage(void **state)
{
	struct table *t = enter_filled();
	char path[sizeof(sick.path)];

	(void)state;
	state_path(path, sizeof(path), "state.0/state.db");
	write_at(path, (size_t)10 * PAGE - 20, "O", 1);
	assert_int_equal(read_all_back(t), ERR_DAMAGED);
	store_leave(t);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, store_setup, heal)
	const struct CMUnitTest tests[] = {
		TEST(start_erases_the_rest_of_the_log_without_writing_it),
		TEST(d6_pages_that_only_the_cache_has_are_redone),
		TEST(d6_log_that_only_the_cache_has_is_not_built_upon),
		TEST(d6_no_sync_succeeds_behind_a_failed_one),
		TEST(d6_error_that_nobody_has_seen_does_not_fail_the_start),
		TEST(d6_pages_that_fail_while_the_state_is_closed_are_redone),
		TEST(cache_outlives_an_orderly_close_until_the_file_changes),
		TEST(failed_sync_of_a_new_state_leaves_the_one_in_force_at_work),
		TEST(fetched_pages_are_not_read_again_although_they_change_meanwhile),
		TEST(changed_pages_are_no_damage),
		TEST(page_that_the_device_has_lost_is_damage),
		TEST(bit_that_flips_under_a_cached_page_is_damage),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
