#include "ctl/io/draft.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/os/file.h"
#include "common/text/quantity.h"
#include "ctl/io/input.h"
#include "ctl/io/output.h"

#define LINKS_MOST 40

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
		quit(EXIT_FAILED, "%s is shorter than it was; remove the --resume file to start over", path);
	require_written(ftruncate(fd, (off_t)keep) == 0, path);
	return fdopen(fd, "a");
}

/* The number that a path like /dev/fd/3 ends with; -1 for any other path. */
static int find_descriptor(const char *path)
{
	SCOPED_TEXT copy = xstrdup(path), directory = realpath(dirname(copy), NULL),
		    own = realpath("/proc/self/fd", NULL);
	const char *slash = strrchr(path, '/');
	uint64_t number;
	bool found = directory != NULL && own != NULL && strcmp(directory, own) == 0 &&
		     quantity_parse_count(bytes_text(slash != NULL ? slash + 1 : path), &number) &&
		     number <= INT_MAX;

	return found ? (int)number : -1;
}

/* Unlike realpath(3), this gets to a file that does not exist yet, and stops at a descriptor. The caller frees the result. */
static char *follow_links(const char *path)
{
	char *at = xstrdup(path), target[PATH_MAX];
	ssize_t size;

	for (int links = 0; links < LINKS_MOST && find_descriptor(at) == -1 &&
			    (size = readlink(at, target, sizeof(target) - 1)) > 0;
	    links++) {
		SCOPED_TEXT link = at;

		target[size] = '\0';
		at = *target == '/' ? xstrdup(target) : xasprintf("%s/%s", dirname(link), target);
	}
	return at;
}

bool draft_is_file(const char *path)
{
	SCOPED_TEXT target = path_is_standard(path) ? NULL : follow_links(path);
	struct stat s;

	/* The kernel may forbid us to follow somebody else's link. */
	return target != NULL && find_descriptor(target) == -1 &&
	       (stat(path, &s) == 0 ? S_ISREG(s.st_mode) : errno == ENOENT);
}

/* A descriptor is used as it is. Opened again, a file would lose what it has, and a socket would refuse. */
static FILE *open_directly(const char *path)
{
	char *target = follow_links(path);
	int fd = find_descriptor(target);

	free(target);
	if (fd == -1)
		return fopen(path, "we");
	if (fd == STDOUT_FILENO)
		return stdout;
	/* One that is closed on exec is ours, not the caller's. */
	errno = EBADF;
	return fcntl(fd, F_GETFD) == 0 ? fdopen(fcntl(fd, F_DUPFD_CLOEXEC, 0), "w") : NULL;
}

static bool is_same_as_stdout(FILE *f)
{
	struct stat a, b;

	return fstat(fileno(f), &a) == 0 && fstat(STDOUT_FILENO, &b) == 0 && a.st_dev == b.st_dev &&
	       a.st_ino == b.st_ino;
}

struct draft draft_open(const char *path, uint64_t keep)
{
	struct draft d = { .name = path_is_standard(path) ? "the output" : path, .file = stdout };

	if (draft_is_file(path)) {
		/* A symbolic link stays one. */
		d.path = follow_links(path);
		d.partial = xasprintf("%s.partial", d.path);
		d.file = open_partial(d.partial, keep);
	} else if (!path_is_standard(path)) {
		d.file = open_directly(path);
	}
	require_written(d.file != NULL, d.name);
	if (d.file == stdout)
		output_require();
	d.is_stdout = is_same_as_stdout(d.file);
	return d;
}

static void close_draft(struct draft *d)
{
	if (d->file != stdout)
		fclose(d->file);
	free(d->path);
	free(d->partial);
}

void draft_discard(struct draft *d)
{
	if (d->partial != NULL)
		unlink(d->partial);
	close_draft(d);
}

/* The rest of a draft would keep a full disk full. */
static void require_drafted(const struct draft *d, bool done)
{
	int error = errno;

	if (!done && d->partial != NULL && !d->resumable)
		unlink(d->partial);
	errno = error;
	require_written(done, d->name);
}

void draft_flush(struct draft *d)
{
	require_drafted(d, fflush(d->file) == 0 && !ferror(d->file));
}

void draft_sync(struct draft *d)
{
	draft_flush(d);
	/* Pipes and most devices have nothing to sync. */
	require_drafted(
	    d, fsync(fileno(d->file)) == 0 || (d->partial == NULL && (errno == EINVAL || errno == EROFS)));
}

void draft_publish(struct draft *d)
{
	draft_sync(d);
	if (d->partial != NULL)
		require_written(rename(d->partial, d->path) == 0 &&
				    file_sync_name(d->path, FILE_ANY_FILESYSTEM | FILE_DROP_BOX) == FILE_OK,
		    d->path);
	close_draft(d);
}

void draft_remove(const char *path)
{
	SCOPED_TEXT target = follow_links(path);

	if (unlink(target) == -1 && errno != ENOENT)
		quit(EXIT_FAILED, "cannot remove %s: %s", path, strerror(errno));
}

const char *draft_temporary_directory(void)
{
	const char *named = getenv("TMPDIR");

	return named != NULL && *named != '\0' ? named : "/var/tmp";
}
