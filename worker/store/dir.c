#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "common/os/disk.h"
#include "common/os/file.h"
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
	const enum file_result result = file_sync_directory(dir, 0);

	return result == FILE_OK ? ERR_OK : dir_fail(result == FILE_NOT_OPENED ? "open" : "sync", dir);
}

enum err dir_read(const char *home, const char *name, uint64_t offset, void *to, size_t size)
{
	struct disk *d = disk_posix_new(home);
	struct disk_file *f = NULL;
	enum err e = d == NULL ? ERR_IO : disk_open(d, name, DISK_READ, &f);
	size_t got;

	if (e == ERR_OK && (e = disk_read(f, offset, to, size, &got)) == ERR_DAMAGED)
		log_errorx("the state is damaged file=%s/%s offset=%" PRIu64
			   " reason=\"the device cannot read it\"",
		    home, name, offset);
	disk_close(&f);
	disk_posix_free(d);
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
