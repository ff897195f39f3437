#include "common/os/free_space.h"

#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

/* What other users of such a filesystem keep. */
#define OTHERS_SHARE 8
#define OTHERS_BYTES_LEAST ((uint64_t)48 << 20)

uint64_t free_space_beside_backups(const char *directory, const char *data, uint64_t reserve)
{
	struct stat there, here;
	struct statvfs fs;

	if (stat(directory, &there) == -1 || stat(data, &here) == -1 || there.st_dev == here.st_dev ||
	    statvfs(directory, &fs) == -1)
		return reserve;
	return MIN(reserve, MAX((uint64_t)fs.f_blocks * fs.f_frsize / OTHERS_SHARE, OTHERS_BYTES_LEAST));
}
