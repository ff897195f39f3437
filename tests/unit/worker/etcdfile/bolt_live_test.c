/* etcd's database is read while etcd commits, at each single read in turn. */
#define _GNU_SOURCE /* memfd_create */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#include "worker/etcdfile/bolt_format.h"
#include "worker/etcdfile/bolt_live.h"
#include "worker/etcdfile/bolt_writer.h"

#define ROWS 24
#define PAGE_BYTES 4096

static struct buf before, after;
static unsigned reads_until_commit; /* 0: none comes */

static void put_file(int fd, const struct buf *content)
{
	assert_int_equal(ftruncate(fd, (off_t)content->size), 0);
	assert_int_equal(pwrite(fd, content->data, content->size, 0), content->size);
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
ssize_t __real_pread(int fd, void *to, size_t size, off_t offset);
ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset);

ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset)
{
	if (reads_until_commit > 0 && --reads_until_commit == 0)
		put_file(fd, &after);
	return __real_pread(fd, to, size, offset);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* Each value repeats its key. Its size decides which pages have what. */
static void make_database(struct buf *file, size_t value_bytes, uint64_t commit)
{
	static const char *const buckets[] = { "key", NULL };
	struct spool spool = spool_of("/tmp", 0);
	struct file_work work = { 0 };
	struct bolt_writer *w = bolt_writer_new(&work, &spool, buckets);
	struct buf value = { 0 }, late = { 0 };

	for (uint8_t key = 0; key < ROWS; key++) {
		memset(buf_reserve(&value, value_bytes), key, value_bytes);
		bolt_writer_add(w, 0, bytes_of(&key, 1), bytes_of(value.data, value_bytes));
	}
	bolt_writer_plan(w, &late);
	while (bolt_writer_read(w, PAGE_BYTES, file))
		;
	file->size -= BOLT_DIGEST_BYTES;
	for (size_t page = 0; page < 2; page++) {
		struct bolt_meta *meta = (struct bolt_meta *)(file->data + page * PAGE_BYTES);

		meta->txid += commit;
		meta->checksum = bolt_checksum(meta);
	}
	bolt_writer_free(w);
	spool_fini(&spool);
	buf_free(&value);
}

static void check_row(void *arg, struct bytes key, struct bytes value)
{
	unsigned *rows = arg;

	assert_true(key.size == 1 && key.data[0] == (*rows)++);
	assert_true(
	    value.size > 0 && value.data[0] == key.data[0] && value.data[value.size - 1] == key.data[0]);
}

static void every_row_comes_once_whenever_its_pages_are_reused(void **state)
{
	const int fd = memfd_create("db", MFD_CLOEXEC);
	unsigned commits = 0;

	(void)state;
	make_database(&before, 100000, 10);
	make_database(&after, 70000, 11);
	do {
		struct file_work work = { 0 };
		const struct bolt db = { &work, fd, .live_search = bolt_live_search };
		unsigned rows = 0;

		put_file(fd, &before);
		reads_until_commit = ++commits;
		assert_true(bolt_walk(&db, "key", check_row, &rows));
		assert_int_equal(rows, ROWS);
	} while (reads_until_commit == 0);
	assert_true(commits > ROWS);
	buf_free(&before);
	buf_free(&after);
	close(fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(
	    every_row_comes_once_whenever_its_pages_are_reused) };

	return cmocka_run_group_tests_name("bolt_live", tests, NULL, NULL);
}
