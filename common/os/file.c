#define _GNU_SOURCE /* mkostemp */
#include "common/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#define READ_BYTES ((size_t)64 * 1024)

static int open_with_flags(const char *path, int how, unsigned flags)
{
	how |= (flags & (FILE_NO_WAIT | FILE_REGULAR)) != 0 ? O_NONBLOCK : 0;
	how |= (flags & FILE_NO_LINK) != 0 ? O_NOFOLLOW : 0;
	return open(path, how | O_CLOEXEC | O_NOCTTY, 0600);
}

/* Closes the file, and removes `unwanted` after a failure, unless that is NULL. errno stays. */
static enum file_result finish_file_work(int fd, enum file_result result, const char *unwanted)
{
	const int error = errno;

	close(fd);
	if (result != FILE_OK && unwanted != NULL)
		unlink(unwanted);
	errno = error;
	return result;
}

enum file_result file_read_open(int fd, size_t most, unsigned flags, struct buf *to, struct stat *st)
{
	struct stat own;

	st = st != NULL ? st : &own;
	if (fstat(fd, st) == -1)
		return FILE_FAILED;
	if ((flags & FILE_REGULAR) != 0 && !S_ISREG(st->st_mode)) {
		errno = S_ISDIR(st->st_mode) ? EISDIR : ESPIPE;
		return FILE_IRREGULAR;
	}
	if ((flags & FILE_SECRET) != 0)
		buf_reserve_exactly(to, most + 1);
	for (size_t left = most + 1; left > 0;) {
		const size_t size = MIN(left, READ_BYTES);
		const ssize_t got = read(fd, buf_reserve(to, size), size);

		if (got <= 0)
			return got == 0 ? FILE_OK : FILE_FAILED;
		to->size += (size_t)got;
		left -= (size_t)got;
	}
	errno = EFBIG;
	return FILE_TOO_LARGE;
}

enum file_result file_read(const char *path, size_t most, unsigned flags, struct buf *to, struct stat *st)
{
	const int fd = open_with_flags(path, O_RDONLY, flags);

	return fd == -1 ? FILE_NOT_OPENED
			: finish_file_work(fd, file_read_open(fd, most, flags, to, st), NULL);
}

static bool write_and_sync(int fd, struct bytes content)
{
	while (content.size > 0) {
		const ssize_t written = write(fd, content.data, content.size);

		if (written == -1)
			return false;
		content = bytes_from(content, (size_t)written);
	}
	return fsync(fd) == 0;
}

enum file_result file_write(const char *path, unsigned flags, struct bytes content)
{
	const bool is_new = (flags & FILE_NEW) != 0;
	const int fd = open_with_flags(path, O_WRONLY | O_CREAT | (is_new ? O_EXCL : O_TRUNC), flags);

	if (fd == -1)
		return FILE_NOT_OPENED;
	return finish_file_work(
	    fd, write_and_sync(fd, content) ? FILE_OK : FILE_FAILED, is_new ? path : NULL);
}

enum file_result file_replace(const char *path, mode_t mode, struct bytes content)
{
	SCOPED_TEXT copy = xstrdup(path), partial = xasprintf("%s/.partial-XXXXXX", dirname(copy));
	const int fd = mkostemp(partial, O_CLOEXEC);
	bool is_done;

	if (fd == -1)
		return FILE_NOT_OPENED;
	/* A filesystem without modes may refuse even the one that the file has. */
	is_done = (mode == 0600 || fchmod(fd, mode) == 0) && write_and_sync(fd, content) &&
		  rename(partial, path) == 0;
	return finish_file_work(fd, is_done ? FILE_OK : FILE_FAILED, partial) == FILE_OK
		   ? file_sync_name(path, 0)
		   : FILE_FAILED;
}

enum file_result file_sync_directory(const char *path, unsigned flags)
{
	const int fd = open_with_flags(path, O_RDONLY | O_DIRECTORY, 0);
	bool is_done;

	if (fd == -1 && errno == EACCES && (flags & FILE_DROP_BOX) != 0) {
		sync();
		return FILE_OK;
	}
	if (fd == -1)
		return FILE_NOT_OPENED;
	is_done = fsync(fd) == 0 || (errno == EINVAL && (flags & FILE_ANY_FILESYSTEM) != 0);
	return finish_file_work(fd, is_done ? FILE_OK : FILE_FAILED, NULL);
}

enum file_result file_sync_name(const char *path, unsigned flags)
{
	SCOPED_TEXT copy = xstrdup(path);

	return file_sync_directory(dirname(copy), flags);
}
