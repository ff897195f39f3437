#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/*
 * Preloaded into a node's processes: fdatasync() on a disk that is not well. The file named by SICK_DISK says how,
 * each time anew:
 *
 *	hang	it does not come back as long as the file says so
 *	slow MS	it takes so much longer
 *	slower MS	the same, and so does fsync(), which makes the names of files durable
 *	fail	it fails with EIO; the file is gone then, so that this happens once. SICK_DISK.failed says "PID PATH"
 *	fail P	the same, for a file whose path begins with P
 *	broken	it fails with EIO each time
 *
 * Without the file all is well. With SICK_PATH, only files whose path begins so are affected.
 */
#define PATH_BYTES 512

static int (*real)(int);

/* What the file says; empty without it. */
static const char *illness(char *out, size_t size)
{
	const char *file = getenv("SICK_DISK");
	int fd = file != NULL ? open(file, O_RDONLY | O_CLOEXEC) : -1;
	ssize_t got = fd != -1 ? read(fd, out, size - 1) : 0;

	out[got > 0 ? got : 0] = '\0';
	if (fd != -1)
		close(fd);
	return out;
}

static bool path_begins(int fd, const char *only, char path[PATH_BYTES])
{
	char link[32];

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	memset(path, 0, PATH_BYTES);
	return readlink(link, path, PATH_BYTES - 1) != -1 && strncmp(path, only, strlen(only)) == 0;
}

static bool is_spared(int fd)
{
	const char *only = getenv("SICK_PATH");
	char path[PATH_BYTES];

	return only != NULL && !path_begins(fd, only, path);
}

static bool fails_once(int fd, const char *only)
{
	char path[PATH_BYTES], note[PATH_BYTES];
	FILE *f;

	if (!path_begins(fd, only + strspn(only, " "), path) || unlink(getenv("SICK_DISK")) == -1)
		return false;
	snprintf(note, sizeof(note), "%s.failed", getenv("SICK_DISK"));
	if ((f = fopen(note, "we")) != NULL) {
		fprintf(f, "%d %s\n", (int)getpid(), path);
		fclose(f);
	}
	return true;
}

static void delay(const char *text, const char *word)
{
	if (strncmp(text, word, strlen(word)) == 0)
		usleep((useconds_t)atoi(text + strlen(word)) * 1000);
}

int fsync(int fd)
{
	char text[PATH_BYTES];

	if (!is_spared(fd))
		delay(illness(text, sizeof(text)), "slower ");
	return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fd)
{
	char text[PATH_BYTES];

	if (real == NULL)
		real = (int (*)(int))dlsym(RTLD_NEXT, "fdatasync");
	if (is_spared(fd))
		return real(fd);
	while (strncmp(illness(text, sizeof(text)), "hang", 4) == 0)
		usleep(10000);
	delay(text, "slow ");
	delay(text, "slower ");
	if (strncmp(text, "broken", 6) == 0 || (strncmp(text, "fail", 4) == 0 && fails_once(fd, text + 4))) {
		errno = EIO;
		return -1;
	}
	return real(fd);
}
