#ifndef COMMON_OS_MEMORY_H
#define COMMON_OS_MEMORY_H

#include <stdint.h>

/* How much memory this process may use. That is the machine's memory, or the lowest limit of its control groups
 * (memory.max and memory.high in version 2 of cgroups(7), memory.limit_in_bytes in version 1). */
uint64_t memory_bytes(void);

/* The same with another root directory for proc and sys, and a given amount of memory; for tests. */
uint64_t memory_bytes_below(const char *root, uint64_t machine);

#endif
