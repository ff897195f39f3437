#define _GNU_SOURCE
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/* Preloaded into a node's processes. While READ_OUTAGE names a symbolic link, no file whose path begins with its target can be read. */
#define PATH_BYTES 512

static bool is_out(int fd)
{
	const char *order = getenv("READ_OUTAGE");
	char link[32], prefix[PATH_BYTES], path[PATH_BYTES];
	ssize_t size = order != NULL ? readlink(order, prefix, sizeof(prefix)) : -1;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	if (size <= 0 || readlink(link, path, sizeof(path)) < size || memcmp(path, prefix, (size_t)size) != 0)
		return false;
	errno = EIO;
	return true;
}

ssize_t read(int fd, void *buf, size_t nbytes)
{
	return is_out(fd) ? -1 : syscall(SYS_read, fd, buf, nbytes);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
	return is_out(fd) ? -1 : syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t preadv2(int fd, const struct iovec *iov, int count, off_t offset, int flags)
{
	return is_out(fd) ? -1 : syscall(SYS_preadv2, fd, iov, count, offset, 0L, flags);
}
