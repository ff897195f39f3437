#define _GNU_SOURCE
#include "daemon/datadir_watch.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/os/emptied.h"
#include "common/os/thread.h"
#include "common/report/log.h"

#define WATCH_EVERY_MS 1000

struct watched_directory {
	char *path;
	int fd;
	char place[PATH_MAX]; /* its absolute path at the start, without links */
	struct pollfd mounts;
};

static bool is_path_missing(const char *path)
{
	struct stat st;

	return stat(path, &st) == -1 && errno == ENOENT;
}

/* The kernel's name for an open directory follows renames, but ignores mounts on top of it. `out` must be zeroed. */
static bool read_place(int fd, char out[static PATH_MAX])
{
	char link[32];

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	return readlink(link, out, PATH_MAX - 1) > 0;
}

static bool has_stayed(const struct watched_directory *w)
{
	char place[PATH_MAX] = "";

	return read_place(w->fd, place) && strcmp(place, w->place) == 0;
}

/* Errors other than ENOENT may pass, and prove nothing. */
static bool is_displaced(const struct watched_directory *w)
{
	struct stat named, held;

	if (stat(w->path, &named) == 0)
		return fstat(w->fd, &held) == 0 &&
		       (named.st_dev != held.st_dev || named.st_ino != held.st_ino);
	/* Twice, because a rename may come in between. */
	return has_stayed(w) && is_path_missing(w->place) && has_stayed(w);
}

static bool notice_loss(const struct watched_directory *w)
{
	if (!is_displaced(w))
		return emptied_notice(w->fd, ".", w->path);
	log_errorx("the data directory %s was replaced or hidden by a mount, so the node is stopping; its "
		   "latest writes are in the original directory. Mount volumes before the node starts "
		   "(systemd: RequiresMountsFor=)",
	    w->path);
	return true;
}

static void *watch_directory(void *arg)
{
	struct watched_directory *w = arg;

	for (bool was_missing = false; !notice_loss(w); poll(&w->mounts, 1, WATCH_EVERY_MS)) {
		const bool is_missing = is_path_missing(w->path);

		if (is_missing && !was_missing)
			log_errorx("the data directory %s was moved or removed, so a restart would not find "
				   "the data",
			    w->path);
		was_missing = is_missing;
	}
	kill(getpid(), DATADIR_LOST_SIGNAL);
	return NULL;
}

void datadir_watch(const char *path, const struct user *u)
{
	static struct watched_directory w;
	pthread_t thread;

	w.path = xstrdup(path);
	w.mounts =
	    (struct pollfd){ .fd = open("/proc/self/mounts", O_RDONLY | O_CLOEXEC), .events = POLLPRI };
	user_become(u);
	w.fd = open(path, O_PATH | O_CLOEXEC);
	user_return(u);
	read_place(w.fd, w.place);
	if (w.fd == -1 || (errno = thread_try_start("datadir", watch_directory, &w, &thread)) != 0)
		log_warn("cannot watch the data directory %s", path);
}
