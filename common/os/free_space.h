#ifndef COMMON_OS_FREE_SPACE_H
#define COMMON_OS_FREE_SPACE_H

#include <stdint.h>
#include <sys/statvfs.h>

/* What counts as free on a filesystem that reports no size, as some of FUSE do. Callers can add to it without an overflow. */
#define UNSIZED_FREE_BYTES ((uint64_t)1 << 50)

static inline uint64_t free_space_of(const struct statvfs *fs)
{
	if (fs->f_blocks == 0 && fs->f_bavail == 0)
		return UNSIZED_FREE_BYTES;
	return (uint64_t)fs->f_bavail * fs->f_frsize;
}

/* Returns the space that backups in `directory` leave free, if the node needs `reserve` bytes on the filesystem of `data`. That is
 * less on another filesystem that is small. Blocks. */
uint64_t free_space_beside_backups(const char *directory, const char *data, uint64_t reserve);

#endif
