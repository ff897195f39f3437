#include "ctl/draft.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ctl/input.h"
#include "ctl/output.h"

static void require_written(bool done, const char *path)
{
	if (!done)
		quit(EXIT_FAILED, "cannot write %s: %s", path, strerror(errno));
}

static FILE *open_partial(const char *path, uint64_t keep)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
	struct stat s = { 0 };

	require_written(fd != -1 && fstat(fd, &s) == 0, path);
	if (flock(fd, LOCK_EX | LOCK_NB) == -1 && errno == EWOULDBLOCK)
		quit(EXIT_FAILED, "another process is writing %s", path);
	/* In a shared directory, somebody may have put a file there to read it later. */
	if (s.st_uid != geteuid() || s.st_nlink != 1)
		quit(EXIT_FAILED, "%s is not yours alone; remove it, or write to standard output", path);
	if ((uint64_t)s.st_size < keep)
		quit(EXIT_FAILED, "%s is shorter than it was; remove the file of --resume to begin again",
		    path);
	require_written(ftruncate(fd, (off_t)keep) == 0, path);
	return fdopen(fd, "a");
}

struct draft draft_open(const char *path, uint64_t keep)
{
	struct draft d = { .file = stdout };
	struct stat s;

	if (path_is_standard(path))
		return d;
	if (stat(path, &s) == 0 && !S_ISREG(s.st_mode)) {
		d.file = fopen(path, "we");
	} else {
		/* A symbolic link stays one. */
		if ((d.path = realpath(path, NULL)) == NULL)
			d.path = xstrdup(path);
		d.partial = xasprintf("%s.partial", d.path);
		d.file = open_partial(d.partial, keep);
	}
	require_written(d.file != NULL, path);
	return d;
}

void draft_sync(struct draft *d)
{
	output_flush(d->file);
	if (d->partial != NULL)
		require_written(fsync(fileno(d->file)) == 0, d->partial);
}

static void close_draft(struct draft *d)
{
	if (d->file != stdout)
		fclose(d->file);
	free(d->path);
	free(d->partial);
}

void draft_publish(struct draft *d)
{
	draft_sync(d);
	if (d->partial != NULL) {
		int directory;

		require_written(rename(d->partial, d->path) == 0, d->path);
		directory = open(dirname(d->partial), O_RDONLY | O_CLOEXEC);
		require_written(directory != -1 && fsync(directory) == 0, d->path);
		close(directory);
	}
	close_draft(d);
}

void draft_discard(struct draft *d)
{
	if (d->partial != NULL)
		unlink(d->partial);
	close_draft(d);
}
