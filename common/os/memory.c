#include <unistd.h>

#include "common/os/cgroup.h"
#include "common/os/memory.h"

static uint64_t lesser_limit(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static uint64_t memory_limit_in(const char *directory)
{
	uint64_t limit = cgroup_number(directory, "memory.max", 0);

	limit = lesser_limit(limit, cgroup_number(directory, "memory.high", 0));
	return lesser_limit(limit, cgroup_number(directory, "memory.limit_in_bytes", 0));
}

uint64_t memory_bytes_below(const char *root, uint64_t machine)
{
	return lesser_limit(machine, cgroup_lowest_limit(root, "memory", memory_limit_in));
}

uint64_t memory_bytes(void)
{
	return memory_bytes_below("", (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE));
}
