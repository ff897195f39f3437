#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/*
 * Preloaded into a node's processes: sectors that the device cannot read. The file named by BAD_SECTORS lists them, and is
 * read for each call. As with Linux, a read ends before such a sector, and one that begins within it fails with EIO.
 */
#define SECTOR_BYTES 4096
#define SECTORS_MAX 256

struct sector {
	uint64_t device, inode, offset;
};

/* How many of these bytes lie before the first bad sector. */
static size_t readable(int fd, size_t size, uint64_t offset)
{
	const char *path = getenv("BAD_SECTORS");
	int list = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	struct sector sectors[SECTORS_MAX];
	struct stat st;
	ssize_t got;

	if (list == -1)
		return size;
	got = read(list, sectors, sizeof(sectors));
	close(list);
	if (got <= 0 || fstat(fd, &st) == -1)
		return size;
	for (const struct sector *s = sectors; got >= (ssize_t)sizeof(*s); s++, got -= (ssize_t)sizeof(*s))
		if (s->device == st.st_dev && s->inode == st.st_ino && s->offset < offset + size &&
		    offset < s->offset + SECTOR_BYTES)
			size = s->offset > offset ? s->offset - offset : 0;
	return size;
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
	size_t good = readable(fd, nbytes, (uint64_t)offset);

	if (good == 0 && nbytes > 0) {
		errno = EIO;
		return -1;
	}
	return syscall(SYS_pread64, fd, buf, good, offset);
}

/* Holdfast calls it only to read what the page cache has, and a bad sector never gets there. */
ssize_t preadv2(int fd, const struct iovec *iov, int count, off_t offset, int flags)
{
	if (count > 0 && readable(fd, iov->iov_len, (uint64_t)offset) < iov->iov_len) {
		errno = EAGAIN;
		return -1;
	}
	return syscall(SYS_preadv2, fd, iov, count, offset, 0L, flags);
}
