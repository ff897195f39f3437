#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/os/sync_queue.h"

#define FILES 20

static struct disk disk;
static struct disk_file files[FILES];
static struct sync_queue *queue;
static struct {
	char calls
	    [64]; /* a letter for each sync of a file, its capital for each close, and the path of a directory */
	enum err error; /* of the next sync */
	bool blocks; /* the next sync, until `goes_on` */
	sem_t has_begun, goes_on;
} seen;

static enum err note_call(int letter)
{
	const enum err e = seen.error;

	if (seen.blocks) {
		seen.blocks = false;
		sem_post(&seen.has_begun);
		sem_wait(&seen.goes_on);
	}
	seen.calls[strlen(seen.calls)] = (char)letter;
	seen.error = ERR_OK;
	return e;
}

static enum err sync_noted(struct disk_file *f)
{
	return note_call('a' + (int)(f - files));
}

static enum err sync_dir_noted(struct disk *d, const char *path)
{
	(void)d;
	return note_call(path[0]);
}

static void close_noted(struct disk_file *f)
{
	seen.calls[strlen(seen.calls)] = (char)('A' + (f - files));
}

static int setup(void **state)
{
	static const struct disk_ops ops = {
		.close = close_noted, .sync = sync_noted, .sync_dir = sync_dir_noted
	};

	(void)state;
	memset(&seen, 0, sizeof(seen));
	sem_init(&seen.has_begun, 0, 0);
	sem_init(&seen.goes_on, 0, 0);
	disk.ops = &ops;
	for (size_t i = 0; i < FILES; i++)
		files[i] = (struct disk_file){ .disk = &disk };
	queue = sync_queue_new(&disk);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	sync_queue_free(queue);
	for (size_t i = 0; i < FILES; i++)
		assert_true(files[i].sharers + 1 <= 1);
	return 0;
}

static void syncs_run_once_in_order_and_keep_their_files_open(void **state)
{
	static const char directory[] = "/";
	struct disk_file *first = &files[0];

	(void)state;
	for (int i = 0; i < 2; i++) {
		sync_queue_add_file(queue, &files[0], SYNC_REQUIRED);
		sync_queue_add_directory(queue, directory);
		sync_queue_add_file(queue, &files[1], SYNC_OPTIONAL);
	}
	disk_close(&first);
	assert_string_equal(seen.calls, "");
	assert_false(sync_queue_is_empty(queue));
	assert_int_equal(sync_queue_run(queue), ERR_OK);
	assert_true(sync_queue_is_empty(queue));
	assert_int_equal(sync_queue_run(queue), ERR_OK);
	assert_string_equal(seen.calls, "aA/b");
}

static void a_full_queue_runs(void **state)
{
	(void)state;
	for (size_t i = 0; i < FILES; i++)
		sync_queue_add_file(queue, &files[i], SYNC_REQUIRED);
	assert_string_equal(seen.calls, "abcdefghijklmnop");
}

static void no_sync_follows_a_failed_one(void **state)
{
	(void)state;
	seen.error = ERR_IO;
	for (int i = 0; i < 2; i++) {
		sync_queue_add_file(queue, &files[0], SYNC_REQUIRED);
		sync_queue_add_file(queue, &files[1], SYNC_REQUIRED);
		assert_int_equal(sync_queue_run(queue), ERR_IO);
		assert_int_equal(sync_queue_run(queue), ERR_IO);
	}
	assert_string_equal(seen.calls, "a");
}

static void an_optional_sync_fails_alone(void **state)
{
	(void)state;
	seen.error = ERR_IO;
	sync_queue_add_file(queue, &files[0], SYNC_OPTIONAL);
	sync_queue_add_file(queue, &files[1], SYNC_REQUIRED);
	assert_int_equal(sync_queue_run(queue), ERR_OK);
	assert_string_equal(seen.calls, "ab");
	assert_int_equal(sync_queue_take_failure(queue), ERR_IO);
	assert_int_equal(sync_queue_take_failure(queue), ERR_OK);
}

static void *run_beside(void *result)
{
	*(enum err *)result = sync_queue_run(queue);
	return NULL;
}

/* The second runner must learn of the failure, whenever it comes. */
static void a_sync_under_way_covers_no_later_write_and_is_awaited(void **state)
{
	(void)state;
	for (int fails = 0; fails < 2; fails++) {
		enum err results[2] = { ERR_BUSY, ERR_BUSY };
		pthread_t runners[2];

		memset(seen.calls, 0, sizeof(seen.calls));
		seen.blocks = true;
		seen.error = fails ? ERR_IO : ERR_OK;
		sync_queue_add_file(queue, &files[0], SYNC_REQUIRED);
		assert_int_equal(pthread_create(&runners[0], NULL, run_beside, &results[0]), 0);
		sem_wait(&seen.has_begun);
		assert_false(sync_queue_is_empty(queue));
		if (!fails)
			sync_queue_add_file(queue, &files[0], SYNC_REQUIRED);
		assert_int_equal(pthread_create(&runners[1], NULL, run_beside, &results[1]), 0);
		sched_yield();
		sem_post(&seen.goes_on);
		for (int i = 0; i < 2; i++) {
			pthread_join(runners[i], NULL);
			assert_int_equal(results[i], fails ? ERR_IO : ERR_OK);
		}
		assert_string_equal(seen.calls, fails ? "a" : "aa");
	}
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(syncs_run_once_in_order_and_keep_their_files_open),
		TEST(a_full_queue_runs),
		TEST(no_sync_follows_a_failed_one),
		TEST(an_optional_sync_fails_alone),
		TEST(a_sync_under_way_covers_no_later_write_and_is_awaited),
	};

	return cmocka_run_group_tests_name("sync queue", tests, NULL, NULL);
}
