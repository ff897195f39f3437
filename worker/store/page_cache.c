#include "worker/store/page_cache.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/os/disk.h"
#include "common/report/log.h"
#include "worker/store/dir.h"
#include "worker/store/page_format.h"
#include "worker/store/state_dir.h"
#include "worker/store/value_file.h"

#define MARK_BYTES_MAX 128

struct cache_sweep {
	struct disk *home;
	bool keeps_tables;
	enum err error;
};

/* The content of the mark. Earlier versions leave the mark when they write, so it tells when the file last changed. */
static bool describe_tables_file(const char *home, struct buf *out)
{
	char *path = xasprintf("%s/" STATE_FILE, home);
	struct stat st;
	bool there = stat(path, &st) == 0;

	if (there)
		buf_printf(out, "%llu %lld.%09ld\n", (unsigned long long)st.st_ino,
		    (long long)st.st_ctim.tv_sec, st.st_ctim.tv_nsec);
	free(path);
	return there;
}

static bool is_marked(struct disk *d, const char *home)
{
	struct buf mark = { 0 }, now = { 0 };
	bool marked = disk_read_whole(d, PAGE_CACHE_MARK, MARK_BYTES_MAX, &mark) == ERR_OK &&
		      describe_tables_file(home, &now) && bytes_equal(buf_bytes(&mark), buf_bytes(&now));

	buf_free(&mark);
	buf_free(&now);
	return marked;
}

/* It needs no sync: the cache does not outlive a crash of the machine. */
void page_cache_mark(const char *home)
{
	struct disk *d = disk_posix_new(home);
	struct disk_file *f = NULL;
	struct buf mark = { 0 };

	/* Without a whole mark, the next start only distrusts the cache. */
	if (d != NULL && describe_tables_file(home, &mark) &&
	    disk_open(d, PAGE_CACHE_MARK, DISK_CREATE, &f) == ERR_OK)
		(void)disk_write(f, 0, buf_bytes(&mark));
	disk_close(&f);
	disk_posix_free(d);
	buf_free(&mark);
}

enum err page_cache_unmark(const char *home)
{
	char *path = xasprintf("%s/" PAGE_CACHE_MARK, home);
	enum err e = unlink(path) == -1 && errno != ENOENT ? dir_fail("remove", path) : ERR_OK;

	free(path);
	return e;
}

/* Dirty pages cannot be dropped, hence the sync. It may report a write of an earlier process. That costs only pages which
 * no sync has covered, as a power failure does, so this one sync may be repeated. */
static enum err drop_cached_file(struct disk_file *f, const char *name)
{
	enum err e = disk_sync(f);

	if (e != ERR_OK) {
		log_warnx(
		    "an earlier write to %s failed; recovering the state as after a power failure", name);
		e = disk_sync(f);
	}
	return e != ERR_OK ? e : disk_drop_cache(f);
}

static void on_state_file(void *arg, const char *name)
{
	struct cache_sweep *s = arg;
	struct disk_file *f;

	if (s->error != ERR_OK || !state_dir_owns(name) || value_file_is_name(name) ||
	    (s->keeps_tables && strcmp(name, STATE_FILE) == 0))
		return;
	if ((s->error = disk_open(s->home, name, DISK_WRITE, &f)) == ERR_OK)
		s->error = drop_cached_file(f, name);
	disk_close(&f);
}

enum err page_cache_drop(const char *home)
{
	struct cache_sweep s = { .error = ERR_OK };
	struct stat st;
	enum err e;

	if (stat(home, &st) == -1 || !S_ISDIR(st.st_mode))
		return ERR_OK;
	if ((s.home = disk_posix_new(home)) == NULL)
		return ERR_IO;
	s.keeps_tables = is_marked(s.home, home);
	e = disk_list(s.home, "", on_state_file, &s);
	disk_posix_free(s.home);
	return e != ERR_OK ? e : s.error;
}
