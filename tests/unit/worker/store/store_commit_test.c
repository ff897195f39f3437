/* A commit reaches the store's log only after the queued syncs that it depends on. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/store_case.h"
#include "worker/kv/values/value_files.h"
#include "worker/store/store.h"

#define RECORD_BYTES 500
#define MORE_THAN_A_BUFFER 5000 /* records */

enum value_sync { SYNC_WORKS, SYNC_FAILS, SYNC_KILLS };
/* What takes the commit to the disk. */
enum writer { BY_NOTHING, BY_FLUSH, BY_CHECKPOINT, BY_MORE_PUTS, BY_NEXT_COMMIT, BY_CLOSE, WRITERS };

static enum value_sync value_sync;
static struct disk *disk;

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library's names are reserved */
int fdatasync(int fd)
{
	char path[512];

	store_path_of(fd, path, sizeof(path));
	if (value_sync == SYNC_WORKS || strstr(path, "/values.") == NULL)
		return (int)syscall(SYS_fdatasync, fd);
	if (value_sync == SYNC_KILLS)
		_exit(0);
	/* The kernel reports it only once. */
	value_sync = SYNC_WORKS;
	errno = EIO;
	return -1;
}

static struct table *open_with_values(void)
{
	struct table *t = NULL;

	disk = disk_posix_new(store_dir);
	store_tables = store_new(&(struct store_options){ .data_dir = store_dir,
	    .cache_bytes = STORE_CASE_CACHE_BYTES,
	    .log_file_bytes = STORE_LOG_FILE_LEAST,
	    .disk = disk });
	assert_int_equal(tables_open(store_tables, &t), ERR_OK);
	return t;
}

static enum err put_many(struct table *t)
{
	static const uint8_t record[RECORD_BYTES];
	enum err e = ERR_OK;

	for (int i = 0; e == ERR_OK && i < MORE_THAN_A_BUFFER; i++)
		e = table_put(t, TABLE_KEYS, bytes_of(&i, sizeof(i)), bytes_of(record, sizeof(record)));
	return e;
}

static enum err write_by(struct table *t, enum writer writer)
{
	switch (writer) {
	case BY_FLUSH:
		return table_flush(t);
	case BY_CHECKPOINT:
		return table_checkpoint(t);
	case BY_MORE_PUTS:
		return put_many(t);
	case BY_NEXT_COMMIT:
		table_value_files(t)->ops->finish_syncs(table_value_files(t));
		table_put(t, TABLE_KEYS, bytes_text("next"), bytes_text("row"));
		return table_commit(t);
	case BY_CLOSE:
		store_leave(t);
		break;
	case BY_NOTHING:
	case WRITERS:
		break;
	}
	return ERR_OK;
}

/* Exits with 1 if the writer reports an error, and with 2 if the commit itself fails or syncs. */
static void commit_and_die(enum writer writer, enum value_sync sync)
{
	struct table *t = open_with_values();
	struct value_files *files = table_value_files(t);

	value_sync = SYNC_FAILS;
	files->defers_syncs = true;
	if (files->ops->append(files, 1, 0, bytes_text("value")) != ERR_OK ||
	    table_put(t, TABLE_KEYS, bytes_text("key"), bytes_text("stub")) != ERR_OK ||
	    files->ops->sync(files) != ERR_OK || table_commit(t) != ERR_OK || value_sync != SYNC_FAILS)
		_exit(2);
	value_sync = sync;
	if (write_by(t, writer) == ERR_OK)
		_exit(0);
	table_flush(t);
	_exit(1);
}

static bool survives(enum writer writer, enum value_sync sync, int expected_status)
{
	struct buf row = { 0 };
	struct table *t = NULL;
	int status = 0;
	pid_t child = 0;
	bool is_there = false;

	store_setup(NULL);
	child = fork();
	if (child == 0)
		commit_and_die(writer, sync);
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFEXITED(status));
	assert_int_equal(WEXITSTATUS(status), expected_status);
	t = open_with_values();
	is_there = table_get(t, TABLE_KEYS, bytes_text("key"), &row) == ERR_OK;
	store_leave(t);
	disk_posix_free(disk);
	buf_free(&row);
	store_teardown(NULL);
	return is_there;
}

static void a_commit_is_written_after_its_syncs(void **state)
{
	(void)state;
	for (enum writer writer = BY_NOTHING; writer < WRITERS; writer++)
		assert_int_equal(survives(writer, SYNC_WORKS, 0), writer != BY_NOTHING);
}

static void a_commit_is_not_written_before_its_syncs(void **state)
{
	(void)state;
	for (enum writer writer = BY_FLUSH; writer < WRITERS; writer++)
		assert_false(survives(writer, SYNC_KILLS, 0));
}

static void a_commit_is_never_written_after_a_failed_sync(void **state)
{
	(void)state;
	for (enum writer writer = BY_FLUSH; writer < WRITERS; writer++)
		assert_false(survives(writer, SYNC_FAILS, writer == BY_CLOSE ? 0 : 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_commit_is_written_after_its_syncs),
		cmocka_unit_test(a_commit_is_not_written_before_its_syncs),
		cmocka_unit_test(a_commit_is_never_written_after_a_failed_sync),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("store commit", tests, NULL, NULL);
}
