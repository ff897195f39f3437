#define _GNU_SOURCE
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "common/mem.h"
#include "common/os/memory.h"
#include "common/os/processors.h"
#include "tests/common/folder.h"

#define GIB (UINT64_C(1) << 30)

static int make_root(void **state)
{
	*state = folder_new("memory");
	return 0;
}

static int remove_root(void **state)
{
	folder_remove(*state);
	return 0;
}

/* Makes the file and all above it. */
static void put(const char *root, const char *name, const char *text)
{
	char *path = xasprintf("%s/%s", root, name);
	FILE *f;

	for (char *end = strchr(path + strlen(root) + 1, '/'); end != NULL; end = strchr(end + 1, '/')) {
		*end = '\0';
		mkdir(path, 0700);
		*end = '/';
	}
	f = fopen(path, "we");
	assert_non_null(f);
	fputs(text, f);
	fclose(f);
	free(path);
}

static void all_of_the_machine_without_groups(void **state)
{
	assert_int_equal(memory_bytes_below(*state, 3 * GIB), 3 * GIB);
	assert_true(memory_bytes() > 0);
}

static void the_limit_of_a_group(void **state)
{
	put(*state, "proc/self/cgroup", "0::/system.slice/holdfast.service\n");
	put(*state, "sys/fs/cgroup/system.slice/holdfast.service/memory.max", "1073741824\n");
	put(*state, "sys/fs/cgroup/system.slice/holdfast.service/memory.high", "max\n");
	assert_int_equal(memory_bytes_below(*state, 3 * GIB), GIB);
	assert_int_equal(memory_bytes_below(*state, GIB / 2), GIB / 2);
}

static void where_it_is_slowed_counts_too(void **state)
{
	put(*state, "proc/self/cgroup", "0::/a\n");
	put(*state, "sys/fs/cgroup/a/memory.max", "max\n");
	put(*state, "sys/fs/cgroup/a/memory.high", "1073741824\n");
	assert_int_equal(memory_bytes_below(*state, 3 * GIB), GIB);
}

static void the_lowest_limit_above_a_group(void **state)
{
	put(*state, "proc/self/cgroup", "0::/a/b/c\n");
	put(*state, "sys/fs/cgroup/a/memory.max", "2147483648\n");
	put(*state, "sys/fs/cgroup/a/b/memory.max", "max\n");
	put(*state, "sys/fs/cgroup/a/b/c/memory.max", "4294967296\n");
	assert_int_equal(memory_bytes_below(*state, 8 * GIB), 2 * GIB);
}

/* In a namespace of its own a container sees its group as the root. */
static void the_limit_of_a_container(void **state)
{
	put(*state, "proc/self/cgroup", "0::/\n");
	put(*state, "sys/fs/cgroup/memory.max", "1073741824\n");
	assert_int_equal(memory_bytes_below(*state, 3 * GIB), GIB);
}

static void the_limit_of_a_group_of_version_1(void **state)
{
	put(*state, "proc/self/cgroup", "9:name=systemd:/x\n5:cpu,cpuacct:/x\n4:memory:/docker/1\n0::/\n");
	put(*state, "sys/fs/cgroup/cpu/x/memory.limit_in_bytes", "1\n");
	put(*state, "sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
	put(*state, "sys/fs/cgroup/memory/docker/1/memory.limit_in_bytes", "2147483648\n");
	assert_int_equal(memory_bytes_below(*state, 3 * GIB), 2 * GIB);
}

static void what_is_no_list_of_groups_limits_nothing(void **state)
{
	put(*state, "proc/self/cgroup", "memory\n4:memory\n\n:::\n");
	assert_int_equal(memory_bytes_below(*state, 3 * GIB), 3 * GIB);
}

static void processors_follow_the_affinity_mask(void **state)
{
	cpu_set_t before, one;

	assert_int_equal(processors_count_below(*state, 96), 96);
	assert_int_equal(sched_getaffinity(0, sizeof(before), &before), 0);
	assert_int_equal(processors_count(), processors_count_below("", (unsigned)CPU_COUNT(&before)));
	CPU_ZERO(&one);
	CPU_SET((size_t)sched_getcpu(), &one);
	assert_int_equal(sched_setaffinity(0, sizeof(one), &one), 0);
	assert_int_equal(processors_count(), 1);
	assert_int_equal(sched_setaffinity(0, sizeof(before), &before), 0);
}

static void a_cpu_quota_is_rounded_up(void **state)
{
	static const struct {
		const char *max;
		unsigned count;
	} cases[] = { { "100000 100000\n", 1 }, { "1000 100000\n", 1 }, { "150000 100000\n", 2 },
		{ "200000 50000\n", 4 }, { "20000000 100000\n", 96 }, { "max 100000\n", 96 }, { "", 96 },
		{ "100000\n", 96 }, { "100000 0\n", 96 }, { "0 100000\n", 96 } };

	put(*state, "proc/self/cgroup", "0::/\n");
	for (size_t i = 0; i < countof(cases); i++) {
		put(*state, "sys/fs/cgroup/cpu.max", cases[i].max);
		assert_int_equal(processors_count_below(*state, 96), cases[i].count);
	}
}

static void the_lowest_cpu_quota_above_a_group(void **state)
{
	put(*state, "proc/self/cgroup", "0::/a/b/c\n");
	put(*state, "sys/fs/cgroup/a/cpu.max", "300000 100000\n");
	put(*state, "sys/fs/cgroup/a/b/cpu.max", "max 100000\n");
	put(*state, "sys/fs/cgroup/a/b/c/cpu.max", "80000 10000\n");
	put(*state, "sys/fs/cgroup/other/cpu.max", "100000 100000\n");
	assert_int_equal(processors_count_below(*state, 96), 3);
	assert_int_equal(processors_count_below(*state, 2), 2);
}

static void the_cpu_quota_of_version_1(void **state)
{
	put(*state, "proc/self/cgroup", "6:cpuset:/y\n5:cpuacct,cpu:/x/1\n0::/\n");
	put(*state, "sys/fs/cgroup/cpu/y/cpu.cfs_quota_us", "100000\n");
	put(*state, "sys/fs/cgroup/cpu/y/cpu.cfs_period_us", "100000\n");
	put(*state, "sys/fs/cgroup/cpu/x/cpu.cfs_quota_us", "400000\n");
	put(*state, "sys/fs/cgroup/cpu/x/cpu.cfs_period_us", "100000\n");
	put(*state, "sys/fs/cgroup/cpu/x/1/cpu.cfs_quota_us", "-1\n");
	put(*state, "sys/fs/cgroup/cpu/x/1/cpu.cfs_period_us", "100000\n");
	assert_int_equal(processors_count_below(*state, 96), 4);
}

/* Without a namespace of its own, a container sees the host's path of its group, but only its own part of the files. */
static void a_group_inside_a_container_of_version_1(void **state)
{
	put(*state, "proc/self/cgroup", "5:cpu,cpuacct:/docker/12/inner\n");
	put(*state, "proc/self/mountinfo",
	    "rubbish\n - \n"
	    "30 25 0:26 /docker/12 /groups/both ro master:9 - cgroup cgroup rw,cpu,cpuacct\n"
	    "31 25 0:26 /docker/1 /groups/other ro - cgroup cgroup rw,cpu,cpuacct\n"
	    "32 25 0:27 /docker/12 /groups/other ro - cgroup cgroup rw,cpuset\n");
	put(*state, "groups/both/inner/cpu.cfs_quota_us", "200000\n");
	put(*state, "groups/both/inner/cpu.cfs_period_us", "100000\n");
	put(*state, "groups/other/cpu.cfs_quota_us", "100000\n");
	put(*state, "groups/other/cpu.cfs_period_us", "100000\n");
	assert_int_equal(processors_count_below(*state, 96), 2);
}

static void version_2_at_another_mount_point(void **state)
{
	put(*state, "proc/self/cgroup", "0::/a\n");
	put(*state, "proc/self/mountinfo", "30 25 0:26 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n");
	put(*state, "sys/fs/cgroup/unified/a/cpu.max", "500000 100000\n");
	put(*state, "sys/fs/cgroup/unified/a/memory.max", "1073741824\n");
	assert_int_equal(processors_count_below(*state, 96), 5);
	assert_int_equal(memory_bytes_below(*state, 3 * GIB), GIB);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_root, remove_root)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(all_of_the_machine_without_groups),
		TEST(the_limit_of_a_group),
		TEST(where_it_is_slowed_counts_too),
		TEST(the_lowest_limit_above_a_group),
		TEST(the_limit_of_a_container),
		TEST(the_limit_of_a_group_of_version_1),
		TEST(what_is_no_list_of_groups_limits_nothing),
		TEST(processors_follow_the_affinity_mask),
		TEST(a_cpu_quota_is_rounded_up),
		TEST(the_lowest_cpu_quota_above_a_group),
		TEST(the_cpu_quota_of_version_1),
		TEST(a_group_inside_a_container_of_version_1),
		TEST(version_2_at_another_mount_point),
	};

	return cmocka_run_group_tests_name("limits of control groups", tests, NULL, NULL);
}
