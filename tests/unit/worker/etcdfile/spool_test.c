/* The spool uses its file only while the reserve stays free, and gives back the same bytes either way. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/statvfs.h>

#include <cmocka.h>

#include "worker/etcdfile/spool.h"

#define MIB ((size_t)1 << 20)

static struct statvfs filesystem;

int __wrap_statvfs(const char *path, struct statvfs *out);

int __wrap_statvfs(const char *path, struct statvfs *out)
{
	(void)path;
	*out = filesystem;
	return 0;
}

static uint64_t written_of_one_mib(unsigned size_mib, unsigned free_mib)
{
	static uint8_t data[MIB];
	struct spool s = spool_of("/tmp", 10 * MIB);
	struct file_work work = { 0 };
	struct buf back = { 0 };
	uint64_t written;

	data[0] = data[MIB - 1] = 1;
	filesystem = (struct statvfs){ .f_frsize = MIB, .f_blocks = size_mib, .f_bavail = free_mib };
	spool_read(&s, &work, spool_add(&s, bytes_of(data, MIB)), MIB, &back);
	assert_true(bytes_equal(buf_bytes(&back), bytes_of(data, MIB)));
	written = s.written;
	buf_free(&back);
	spool_fini(&s);
	return written;
}

static void reserve_stays_free(void **state)
{
	(void)state;
	assert_int_equal(written_of_one_mib(100, 12), MIB);
	assert_int_equal(written_of_one_mib(100, 11), 0);
	assert_int_equal(written_of_one_mib(100, 0), 0);
}

static void filesystem_without_a_size_has_room(void **state)
{
	(void)state;
	assert_int_equal(written_of_one_mib(0, 0), MIB);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(reserve_stays_free),
		cmocka_unit_test(filesystem_without_a_size_has_room) };

	return cmocka_run_group_tests_name("spool", tests, NULL, NULL);
}
