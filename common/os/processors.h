#ifndef COMMON_OS_PROCESSORS_H
#define COMMON_OS_PROCESSORS_H

/* How many processors this process can keep busy; at least 1. That is the number in its affinity mask, which follows
 * taskset and cpusets, or the lowest CPU quota of its control groups, rounded up (cpu.max in version 2 of cgroups(7),
 * cpu.cfs_quota_us in version 1). */
unsigned processors_count(void);

/* The same with another root directory for proc and sys, and a given size of the mask; for tests. */
unsigned processors_count_below(const char *root, unsigned in_mask);

#endif
