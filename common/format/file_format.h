#ifndef COMMON_FORMAT_FILE_FORMAT_H
#define COMMON_FORMAT_FILE_FORMAT_H

#include "common/buf.h"

/* Tells apart the files that `holdfastctl import`, `holdfastctl backup --verify` and `holdfastd --restore` can use. */

#define FILE_FORMAT_HEAD_BYTES 4096

enum file_format {
	FILE_FORMAT_OTHER, /* also a backup whose beginning is corrupt */
	FILE_FORMAT_EMPTY, /* or blank */
	FILE_FORMAT_BACKUP,
	FILE_FORMAT_ETCD_SNAPSHOT,
	FILE_FORMAT_AGE,
	FILE_FORMAT_JSON,
};

/* `head` has the first FILE_FORMAT_HEAD_BYTES of the file, or all of a shorter one. Further bytes are ignored. */
enum file_format file_format_of(struct bytes head);
/* Is such a file certainly no backup, not even a damaged one? */
bool file_format_is_no_backup(enum file_format format);
/* A sentence like "it is JSON; ...", which says what reads such a file. Static memory. */
const char *file_format_explain(enum file_format format);

#endif
