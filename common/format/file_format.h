#ifndef COMMON_FORMAT_FILE_FORMAT_H
#define COMMON_FORMAT_FILE_FORMAT_H

#include "common/buf.h"

/* Names the format of a file by its first bytes, so that a refusal can say what to do. For text that is a guess. */

#define FILE_FORMAT_HEAD_BYTES 4096

enum file_format {
#define FORMAT(NAME, name, advice) FILE_FORMAT_##NAME,
#include "common/format/file_format.def"
#undef FORMAT
};

/* `head` has the first FILE_FORMAT_HEAD_BYTES of the file, or all of a shorter one. Further bytes are ignored. */
enum file_format file_format_of(struct bytes head);
/* Is such a file certainly no backup, not even a damaged one? */
bool file_format_is_no_backup(enum file_format format);
/* A sentence like "it is a tar archive; unpack it first: ...". Static memory. */
const char *file_format_explain(enum file_format format);

#endif
