#ifndef COMMON_OS_FILE_H
#define COMMON_OS_FILE_H

#include <sys/stat.h>

#include "common/buf.h"

/*
 * Small files as a whole, by their path. Nothing is logged: after a failure errno has the reason, and the caller words the message.
 * A replica's files go through common/os/disk.h instead, which the simulator replaces.
 */

enum file_flag {
	/* For reading and writing. */
	FILE_NO_WAIT = 1 << 0, /* not for the other end of a named pipe */
	FILE_NO_LINK = 1 << 1, /* the last name of the path must not be a symbolic link */
	/* For reading. */
	FILE_REGULAR = 1 << 2, /* anything else is FILE_IRREGULAR, without waiting */
	FILE_SECRET = 1 << 3, /* the buffer gets all its room at once, so buf_wipe() reaches the only copy */
	/* For file_write(). */
	FILE_NEW = 1 << 4, /* it must not exist, and is removed after a failure */
	/* For a sync of a directory. */
	FILE_ANY_FILESYSTEM = 1 << 5, /* succeed on a network filesystem that cannot do it */
	FILE_DROP_BOX = 1 << 6, /* if we may write to it but not read it, sync all filesystems instead */
};

enum [[nodiscard]] file_result {
	FILE_OK,
	FILE_NOT_OPENED,
	FILE_FAILED, /* after it was opened */
	FILE_IRREGULAR, /* errno is EISDIR or ESPIPE */
	FILE_TOO_LARGE, /* errno is EFBIG */
};

/*
 * Appends a file of at most `most` bytes to *to. What was read stays there after a failure, which for FILE_TOO_LARGE is one byte more
 * than `most`. `st` may be NULL; it describes the file after FILE_OK, FILE_IRREGULAR and FILE_TOO_LARGE.
 */
enum file_result file_read(const char *path, size_t most, unsigned flags, struct buf *to, struct stat *st);
/* The same for the rest of a descriptor, which stays open. */
enum file_result file_read_open(int fd, size_t most, unsigned flags, struct buf *to, struct stat *st);

/* Writes and syncs a file in place, so a crash may leave a part. A new one gets the mode 0600, and needs file_sync_name(). */
enum file_result file_write(const char *path, unsigned flags, struct bytes content);
/* Replaces a file durably, and all at once. A crash may leave a file .partial-XXXXXX beside it. */
enum file_result file_replace(const char *path, mode_t mode, struct bytes content);

/* Makes the names in a directory durable. */
enum file_result file_sync_directory(const char *path, unsigned flags);
/* The same for the directory that holds `path`. */
enum file_result file_sync_name(const char *path, unsigned flags);

#endif
