#define _GNU_SOURCE /* sched_getaffinity */
#include <sched.h>

#include "common/os/cgroup.h"
#include "common/os/processors.h"

/* The kernel refuses a mask that is shorter than its own. This one has 16,384 bits; Linux supports 8,192 processors. */
#define MASK_SETS 16

static uint64_t quota_in_processors(uint64_t quota, uint64_t period)
{
	if (quota == CGROUP_NO_LIMIT || period == CGROUP_NO_LIMIT || quota == 0 || period == 0)
		return CGROUP_NO_LIMIT;
	return (quota - 1) / period + 1;
}

static uint64_t cpu_limit_in(const char *directory)
{
	uint64_t quota = cgroup_number(directory, "cpu.max", 0);

	if (quota != CGROUP_NO_LIMIT)
		return quota_in_processors(quota, cgroup_number(directory, "cpu.max", 1));
	return quota_in_processors(cgroup_number(directory, "cpu.cfs_quota_us", 0),
	    cgroup_number(directory, "cpu.cfs_period_us", 0));
}

unsigned processors_count_below(const char *root, unsigned in_mask)
{
	uint64_t limit = cgroup_lowest_limit(root, "cpu", cpu_limit_in);

	return limit < in_mask ? (unsigned)limit : in_mask;
}

unsigned processors_count(void)
{
	cpu_set_t mask[MASK_SETS];

	if (sched_getaffinity(0, sizeof(mask), mask) == -1)
		return 1;
	return processors_count_below("", (unsigned)CPU_COUNT_S(sizeof(mask), mask));
}
