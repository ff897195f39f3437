#include "launcher/member_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/os/disk.h"
#include "common/report/log.h"

#define WAL_DIR "member/wal"
#define GUARD_PATH WAL_DIR "/0000000000000000-0000000000000000.wal"
#define GUARD_BYTES_MAX 4096

/* A whole frame whose first byte is no tag of protobuf. etcd would repair a frame that only seems cut off. */
static void put_guard(struct buf *out)
{
	static const char record[] =
	    "\x07\nHoldfast uses this directory. This file keeps etcd from starting on it.\n";
	const uint8_t length[8] = { sizeof(record) - 1 };

	buf_append(out, bytes_of(length, sizeof(length)));
	buf_append_text(out, record);
}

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
	*(size_t *)arg += strcmp(name, "db") == 0 || fnmatch("*.wal", name, 0) == 0;
}

static size_t count_etcd_files(struct disk *d, const char *path, const char *below)
{
	size_t count = 0;
	enum err e = disk_list(d, below, count_etcd_file, &count);

	if (e != ERR_OK && e != ERR_NOT_FOUND)
		fatalx(EXIT_FAILURE, "cannot read %s/%s: %s", path, below, err_text(e));
	return count;
}

static bool has_guard(struct disk *d, struct bytes guard)
{
	struct buf file = { 0 };
	bool found = disk_read_whole(d, GUARD_PATH, GUARD_BYTES_MAX, &file) == ERR_OK &&
		     bytes_equal(buf_bytes(&file), guard);

	buf_free(&file);
	return found;
}

static void write_guard(struct disk *d, const char *path, struct bytes guard)
{
	char *wal_dir = xasprintf("%s/" WAL_DIR, path);
	enum err e;

	if (count_etcd_files(d, path, WAL_DIR) + count_etcd_files(d, path, "member/snap") > 0)
		fatalx(EXIT_FAILURE,
		    "%s has data of etcd, which Holdfast cannot read; nothing was changed. Start etcd on it "
		    "again, copy its keys with holdfastctl backup --from-etcd, and restore them into an "
		    "empty directory (docs/move/INSTALLERS.md)",
		    path);
	make_directories(wal_dir);
	if ((e = disk_replace(d, WAL_DIR, GUARD_PATH, guard)) != ERR_OK)
		fatalx(EXIT_FAILURE, "cannot write to %s: %s", wal_dir, err_text(e));
	free(wal_dir);
}

/* Beside the guard, member/snap/db means nothing: etcd makes an empty one before it looks at its WAL. */
void member_dir_claim(const char *path)
{
	struct buf guard = { 0 };
	struct disk *d;

	put_guard(&guard);
	make_directories(path);
	if ((d = disk_posix_new(path)) == NULL)
		fatal(EXIT_FAILURE, "cannot open the data directory %s", path);
	if (count_etcd_files(d, path, WAL_DIR) != 1 || !has_guard(d, buf_bytes(&guard)))
		write_guard(d, path, buf_bytes(&guard));
	disk_posix_free(d);
	buf_free(&guard);
}
