#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/* Preloaded into a node's processes. A virtual disk may answer before a read with RWF_NOWAIT has given up. Here it never does. */

static bool is_cached(int fd, off_t offset)
{
	void *page = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, offset - offset % getpagesize());
	unsigned char state = 1;

	if (page != MAP_FAILED) {
		mincore(page, 1, &state);
		munmap(page, 1);
	}
	return (state & 1) != 0;
}

ssize_t preadv2(int fd, const struct iovec *iov, int count, off_t offset, int flags)
{
	const bool misses = (flags & RWF_NOWAIT) != 0 && !is_cached(fd, offset);
	const ssize_t got = syscall(SYS_preadv2, fd, iov, count, offset, 0L, flags);

	if (!misses || got <= 0)
		return got;
	errno = EAGAIN;
	return -1;
}
