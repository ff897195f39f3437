#include "launcher/member_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/format/etcd_guard.h"
#include "common/report/log.h"

static void make_directories(const char *path)
{
	char *copy = xstrdup(path);
	const char *parent = dirname(copy);
	int fd;

	if (access(path, F_OK) == -1) {
		if (errno == ENOENT && strcmp(parent, path) != 0)
			make_directories(parent);
		if (mkdir(path, 0700) == -1 || (fd = open(parent, O_RDONLY | O_CLOEXEC)) == -1 ||
		    fsync(fd) == -1)
			fatal(EXIT_FAILURE, "cannot create the directory %s", path);
		close(fd);
	}
	free(copy);
}

static void count_etcd_file(void *arg, const char *name)
{
	*(size_t *)arg += strcmp(name, "db") == 0 || etcd_guard_is_log(name);
}

static size_t count_etcd_files(struct disk *d, const char *path, const char *below)
{
	size_t count = 0;
	enum err e = disk_list(d, below, count_etcd_file, &count);

	if (e != ERR_OK && e != ERR_NOT_FOUND)
		fatalx(EXIT_FAILURE, "cannot read %s/%s: %s", path, below, err_text(e));
	return count;
}

static void guard_new_directory(struct disk *d, const char *path)
{
	char *wal_dir = xasprintf("%s/" ETCD_WAL_DIR, path), *identity = xasprintf("%s/identity", path);
	enum err e;

	if (access(identity, F_OK) == 0)
		fatalx(EXIT_FAILURE,
		    "%s is a directory of holdfastd; move all that it has into " MEMBER_DIR_NODE " below it",
		    path);
	if (count_etcd_files(d, path, "member/snap") > 0)
		fatalx(EXIT_FAILURE,
		    "%s has a database of etcd without its log; nothing was changed. If etcd had --wal-dir, "
		    "move its files to %s. "
		    "Otherwise make a new directory of member/snap/db with etcdutl snapshot restore "
		    "--skip-hash-check",
		    path, wal_dir);
	make_directories(wal_dir);
	if ((e = etcd_guard_write(&(struct etcd_guard){ .done = true, .had_none = true }, d)) != ERR_OK)
		fatalx(EXIT_FAILURE, "cannot write to %s: %s", wal_dir, err_text(e));
	free(identity);
	free(wal_dir);
}

/* Beside the guard, member/snap/db means nothing: etcd makes an empty one before it looks at its WAL. */
bool member_dir_claim(const char *path)
{
	struct etcd_guard guard;
	struct disk *d;
	enum err e;

	make_directories(path);
	if ((d = disk_posix_new(path)) == NULL)
		fatal(EXIT_FAILURE, "cannot open the data directory %s", path);
	if ((e = etcd_guard_read(&guard, d)) != ERR_OK && e != ERR_NOT_FOUND)
		fatalx(EXIT_FAILURE, "cannot read %s/" ETCD_GUARD_PATH ": %s", path, err_text(e));
	if (guard.had_none && count_etcd_files(d, path, ETCD_WAL_DIR) > 0)
		fatalx(EXIT_FAILURE,
		    "files of etcd were copied over those of Holdfast in %s; restore into an empty directory",
		    path);
	if (e == ERR_NOT_FOUND && count_etcd_files(d, path, ETCD_WAL_DIR) == 0) {
		guard_new_directory(d, path);
		guard.done = true;
	}
	disk_posix_free(d);
	buf_free(&guard.founders);
	return guard.done;
}
