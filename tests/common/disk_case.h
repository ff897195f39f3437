#ifndef TESTS_COMMON_DISK_CASE_H
#define TESTS_COMMON_DISK_CASE_H

#include "common/os/disk.h"

/* A cmocka fixture: a real disk in a folder of its own. */
struct disk_case {
	char *dir;
	struct disk *disk;
};

int disk_case_setup(void **state);
int disk_case_teardown(void **state);

#endif
