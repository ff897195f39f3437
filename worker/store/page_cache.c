#include "worker/store/page_cache.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/log.h"
#include "common/mem.h"
#include "worker/store/dir.h"
#include "worker/store/state_dir.h"

/* Dirty pages cannot be dropped, hence the sync. It may report a write of an earlier process. That costs only pages which
 * no sync has covered, as a power failure does, so this one sync may be repeated. */
static enum err drop_file(int fd, const char *path)
{
	if (fdatasync(fd) == -1) {
		log_warn("an earlier write to %s has failed; the file is recovered as after a power failure",
		    path);
		if (fdatasync(fd) == -1)
			return dir_fail("sync", path);
	}
	errno = posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	return errno == 0 ? ERR_OK : dir_fail("drop the cache of", path);
}

static enum err drop_name(const char *home, const char *name)
{
	char *path = xasprintf("%s/%s", home, name);
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	enum err e = fd == -1 ? dir_fail("open", path) : drop_file(fd, path);

	if (fd != -1)
		close(fd);
	free(path);
	return e;
}

enum err page_cache_drop(const char *home)
{
	DIR *dir = opendir(home);
	const struct dirent *entry;
	enum err e = ERR_OK;

	if (dir == NULL)
		return errno == ENOENT || errno == ENOTDIR ? ERR_OK : dir_fail("list", home);
	while (e == ERR_OK && (entry = readdir(dir)) != NULL)
		if (state_dir_owns(entry->d_name))
			e = drop_name(home, entry->d_name);
	closedir(dir);
	return e;
}
