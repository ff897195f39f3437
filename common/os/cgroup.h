#ifndef COMMON_OS_CGROUP_H
#define COMMON_OS_CGROUP_H

#include <stdint.h>

/* The limits that cgroups(7) put on this process, in version 1 and version 2. */

#define CGROUP_NO_LIMIT UINT64_MAX

/* Calls `limit_in` with the directory of this process's group for the controller ("cpu", "memory"), and with those of
 * all visible groups above it. Returns the lowest result. `root` is the directory that has proc and sys: "", except
 * in tests. */
uint64_t cgroup_lowest_limit(
    const char *root, const char *controller, uint64_t (*limit_in)(const char *directory));

/* The number in a field of a group's file; the first field is 0. CGROUP_NO_LIMIT if there is no such file or field,
 * or if it says "max" or -1. */
uint64_t cgroup_number(const char *directory, const char *name, unsigned field);

#endif
