#ifndef TESTS_COMMON_FEW_DESCRIPTORS_H
#define TESTS_COMMON_FEW_DESCRIPTORS_H

#include "common/os/disk.h"

/* While it lasts, a disk opens no file in DATA/window, as if the process had no descriptor left. Zeroed memory is no shortage. */
struct few_descriptors {
	struct disk_ops ops;
	const struct disk_ops *real;
	struct disk *disk; /* NULL: there is no shortage */
};

/* Both do nothing if it is so already. The disk must outlive the shortage. */
void few_descriptors_begin(struct few_descriptors *f, struct disk *disk);
void few_descriptors_end(struct few_descriptors *f);

#endif
