#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/report/log.h"
#include "worker/store/dir.h"

enum err dir_fail(const char *doing, const char *path)
{
	enum err e = err_from_errno(errno);

	log_error("cannot %s %s", doing, path);
	return e;
}

enum err dir_sync(const char *dir)
{
	int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), bad;
	enum err e;

	if (fd == -1)
		return dir_fail("open", dir);
	bad = fsync(fd);
	e = bad == 0 ? ERR_OK : dir_fail("sync", dir);
	close(fd);
	return e;
}

enum err dir_visit(const char *path, enum err (*visit)(void *arg, const char *name), void *arg)
{
	DIR *dir = opendir(path);
	struct dirent *entry;
	enum err e = ERR_OK;

	if (dir == NULL)
		return dir_fail("list", path);
	while (e == ERR_OK && (entry = readdir(dir)) != NULL)
		e = visit(arg, entry->d_name);
	closedir(dir);
	return e;
}
