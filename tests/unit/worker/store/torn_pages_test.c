/* A state in Berkeley DB whose pages a power failure has torn. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/crc.h"
#include "common/wire.h"
#include "tests/common/store_case.h"
#include "worker/store/page_format.h"
#include "worker/store/store.h"
#include "worker/store/torn_pages.h"

#define KEYS 1000 /* their pages fit into one epoch */
#define MANY_KEYS 40000 /* more than the cache has room for */
#define VALUE_BYTES 200
#define SECTOR 512

static bool has_atomic_pages;
static bool dies_in_sync; /* of the tables, once they have changed */
static struct buf before; /* the file of the tables when it was last synced */

static struct disk *open_home(void)
{
	char *path = xasprintf("%s/state.0", store_dir);
	struct disk *d = disk_posix_new(path);

	free(path);
	return d;
}

static enum err read_state_file(const char *name, struct buf *out)
{
	struct disk *home = open_home();
	enum err e;

	buf_clear(out);
	e = disk_read_whole(home, name, SIZE_MAX / 2, out);
	disk_posix_free(home);
	return e;
}

static void write_state_file(const char *name, const struct buf *content)
{
	struct disk *home = open_home();
	struct disk_file *f;

	assert_int_equal(disk_open(home, name, DISK_WRITE, &f), ERR_OK);
	assert_int_equal(disk_write(f, 0, buf_bytes(content)), ERR_OK);
	disk_close(&f);
	disk_posix_free(home);
}

int fdatasync(int fd)
{
	struct buf now = { 0 };

	if (dies_in_sync && read_state_file(STATE_FILE, &now) == ERR_OK &&
	    !bytes_equal(buf_bytes(&now), buf_bytes(&before))) {
		char path[512];

		store_path_of(fd, path, sizeof(path));
		if (strstr(path, STATE_FILE) != NULL)
			kill(getpid(), SIGKILL);
	}
	buf_free(&now);
	return (int)syscall(SYS_fdatasync, fd);
}

static enum err try_store(struct table **out)
{
	enum err e;

	store_tables = store_new(&(struct store_options){ .data_dir = store_dir,
	    .cache_bytes = STORE_CASE_CACHE_BYTES,
	    .log_file_bytes = STORE_LOG_FILE_LEAST,
	    .has_atomic_pages = has_atomic_pages });
	if ((e = tables_open(store_tables, out)) != ERR_OK)
		store_free(store_tables);
	return e;
}

static struct table *enter_store(void)
{
	struct table *t;

	assert_int_equal(try_store(&t), ERR_OK);
	return t;
}

static void put_keys(struct table *t, int count, char letter)
{
	char key[16], value[VALUE_BYTES];

	memset(value, letter, sizeof(value));
	for (int i = 0; i < count; i++) {
		snprintf(key, sizeof(key), "k%05d", i * 7919 % count);
		assert_int_equal(
		    table_put(t, TABLE_KEYS, bytes_text(key), bytes_of(value, sizeof(value))), ERR_OK);
	}
	assert_int_equal(table_commit(t), ERR_OK);
}

struct tally {
	int new_values;
	struct table *copy; /* NULL: none */
};

static bool count_new_value(void *arg, struct bytes key, struct bytes record)
{
	struct tally *t = arg;

	t->new_values += record.data[0] == 'n';
	return t->copy == NULL || table_put(t->copy, TABLE_KEYS, key, record) == ERR_OK;
}

static enum err scan_new_keys(void)
{
	struct tally tally = { 0 };
	struct table *t;
	enum err e = try_store(&t);

	if (e != ERR_OK)
		return e;
	if ((e = table_scan(t, TABLE_KEYS, bytes_text(""), count_new_value, &tally)) == ERR_OK)
		assert_int_equal(tally.new_values, KEYS);
	store_leave(t);
	return e;
}

/* In a process of its own, because Berkeley DB frees nothing once it has met damage. */
static enum err read_new_keys(void)
{
	int status;
	const pid_t child = fork();

	if (child == 0) {
		setenv("CMOCKA_TEST_ABORT", "1", 1);
		_exit((int)scan_new_keys());
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFEXITED(status));
	return (enum err)WEXITSTATUS(status);
}

static void die_in(void (*work)(void))
{
	int status;
	const pid_t child = fork();

	if (child == 0) {
		setenv("CMOCKA_TEST_ABORT", "1", 1);
		work();
		_exit(1);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
}

static void write_in_checkpoint(void)
{
	struct table *t = enter_store();

	put_keys(t, KEYS, 'n');
	dies_in_sync = true;
	table_checkpoint(t);
}

static void die_after_flush(void)
{
	struct table *t = enter_store();

	put_keys(t, KEYS, 'n');
	assert_int_equal(table_flush(t), ERR_OK);
	kill(getpid(), SIGKILL);
}

static void write_in_recovery(void)
{
	dies_in_sync = true;
	enter_store();
}

static void die_after_start(void)
{
	enter_store();
	kill(getpid(), SIGKILL);
}

/* Each page keeps one of its sectors as it was. */
static void tear_pages(void)
{
	struct buf now = { 0 };

	assert_int_equal(read_state_file(STATE_FILE, &now), ERR_OK);
	for (size_t n = 0; n < before.size / PAGE_BYTES && n < now.size / PAGE_BYTES; n++) {
		const size_t at = n * PAGE_BYTES + n % (PAGE_BYTES / SECTOR) * SECTOR;

		memcpy(now.data + at, before.data + at, SECTOR);
	}
	write_state_file(STATE_FILE, &now);
	buf_free(&now);
}

static int setup(void **state)
{
	struct table *t;

	has_atomic_pages = false;
	store_setup(state);
	put_keys(t = enter_store(), KEYS, 'o');
	store_leave(t);
	return read_state_file(STATE_FILE, &before) != ERR_OK;
}

static int teardown(void **state)
{
	buf_free(&before);
	return store_teardown(state);
}

static void pages_of_a_checkpoint_are_repaired(void **state)
{
	(void)state;
	die_in(write_in_checkpoint);
	tear_pages();
	assert_int_equal(read_new_keys(), ERR_OK);
}

static void pages_of_a_recovery_are_repaired(void **state)
{
	(void)state;
	die_in(die_after_flush);
	die_in(write_in_recovery);
	tear_pages();
	assert_int_equal(read_new_keys(), ERR_OK);
}

static void without_copies_they_are_damage(void **state)
{
	(void)state;
	has_atomic_pages = true;
	die_in(write_in_checkpoint);
	tear_pages();
	assert_int_equal(read_new_keys(), ERR_DAMAGED);
}

static void the_first_start_without_copies_repairs_and_removes_them(void **state)
{
	(void)state;
	die_in(write_in_checkpoint);
	tear_pages();
	has_atomic_pages = true;
	assert_int_equal(read_new_keys(), ERR_OK);
	assert_int_equal(read_state_file(DOUBLEWRITE_FILE, &before), ERR_NOT_FOUND);
}

static void copies_do_not_outlast_a_recovery(void **state)
{
	(void)state;
	die_in(write_in_checkpoint);
	die_in(die_after_start);
	tear_pages();
	assert_int_equal(read_new_keys(), ERR_DAMAGED);
}

/* Such a version writes the first fields of `synced`, and leaves the epoch as it is. */
static void copies_do_not_outlast_a_version_that_makes_none(void **state)
{
	struct buf synced = { 0 };

	(void)state;
	die_in(write_in_checkpoint);
	assert_int_equal(read_state_file("synced", &synced), ERR_OK);
	for (uint8_t *copy = synced.data; copy < synced.data + synced.size; copy += PAGE_BYTES) {
		wire_store_u32(copy + 8, wire_load_u32(copy + 8) - 1);
		wire_store_u32(copy + 12, crc32c(0, bytes_of(copy, 12)));
	}
	write_state_file("synced", &synced);
	tear_pages();
	assert_int_equal(read_new_keys(), ERR_DAMAGED);
	buf_free(&synced);
}

/* As a rebuild does. The thread then works for the other state while it reads held pages of this one. */
static void a_scan_that_fills_another_state_finds_the_held_pages(void **state)
{
	struct table *t = enter_store();
	struct tally tally = { 0 };

	(void)state;
	put_keys(t, MANY_KEYS, 'n');
	assert_int_equal(tables_make(store_tables, &tally.copy), ERR_OK);
	assert_int_equal(table_scan(t, TABLE_KEYS, bytes_text(""), count_new_value, &tally), ERR_OK);
	assert_int_equal(tally.new_values, MANY_KEYS);
	tables_drop(store_tables, tally.copy);
	store_leave(t);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(pages_of_a_checkpoint_are_repaired),
		TEST(pages_of_a_recovery_are_repaired),
		TEST(without_copies_they_are_damage),
		TEST(the_first_start_without_copies_repairs_and_removes_them),
		TEST(copies_do_not_outlast_a_recovery),
		TEST(copies_do_not_outlast_a_version_that_makes_none),
		TEST(a_scan_that_fills_another_state_finds_the_held_pages),
	};

	return cmocka_run_group_tests_name("torn pages", tests, NULL, NULL);
}
