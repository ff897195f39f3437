#include "worker/store/page_cache.h"

#include <sys/stat.h>

#include "common/disk.h"
#include "common/log.h"
#include "worker/store/state_dir.h"

struct cache_sweep {
	struct disk *home;
	enum err error;
};

/* Dirty pages cannot be dropped, hence the sync. It may report a write of an earlier process. That costs only pages which
 * no sync has covered, as a power failure does, so this one sync may be repeated. */
static enum err drop_cached_file(struct disk_file *f, const char *name)
{
	enum err e = disk_sync(f);

	if (e != ERR_OK) {
		log_warnx(
		    "an earlier write to %s has failed; the state is recovered as after a power failure",
		    name);
		e = disk_sync(f);
	}
	return e != ERR_OK ? e : disk_drop_cache(f);
}

static void on_state_file(void *arg, const char *name)
{
	struct cache_sweep *s = arg;
	struct disk_file *f;

	if (s->error != ERR_OK || !state_dir_owns(name))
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
	e = disk_list(s.home, "", on_state_file, &s);
	disk_posix_free(s.home);
	return e != ERR_OK ? e : s.error;
}
