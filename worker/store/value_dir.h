#ifndef WORKER_STORE_VALUE_DIR_H
#define WORKER_STORE_VALUE_DIR_H

#include "common/os/disk.h"
#include "worker/kv/values/value_files.h"

/* Value files in a directory of a disk. value_file.h has their names. */

struct value_dir_options {
	struct disk *disk; /* borrowed */
	const char *path; /* of the directory, which must exist; copied */
	size_t value_bytes_least; /* these two as in struct value_files */
	uint32_t file_bytes;
};

/* Does not use the disk yet. Sync the directory before the first append: an earlier process may have ended right after it gave a
 * copy the name of a file, and a power failure would then bring back the file without the new values. */
struct value_files *value_dir_new(const struct value_dir_options *o);
/* From now on appends may use the space that is reserved for a full disk. Until then they fail with ERR_NO_SPACE. */
void value_dir_use_reserve(struct value_files *files);
/* What was not synced may be lost. Accepts NULL. */
void value_dir_free(struct value_files *files);

#endif
