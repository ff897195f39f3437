#undef _FORTIFY_SOURCE
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/*
 * Preloaded into a program and its children: one call on the files below a folder fails. FAILING_CALL names a file that
 * holds the plan, and that all processes share. Of the calls with the same stack, only the first counts.
 */
#define FRAMES_MAX 32
#define STACKS (1 << 20)

struct plan {
	_Atomic int64_t calls_left; /* the call that finds 0 fails */
	int64_t error;
	char folder[256];
	char failed[512]; /* afterwards: the call and its file */
	_Atomic bool seen[STACKS];
};

static struct plan *plan;
static __thread int unreadable_fd = -1; /* Holdfast repeats a failed pread(), so the next one fails too */

__attribute__((constructor)) static void map_plan(void)
{
	int fd = (int)syscall(SYS_openat, AT_FDCWD, getenv("FAILING_CALL"), O_RDWR);

	if ((plan = mmap(NULL, sizeof(*plan), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
		abort();
	close(fd);
}

/* Only an address's offset in its page is the same in each run. */
static bool is_new_stack(void)
{
	void *frames[FRAMES_MAX];
	uint64_t hash = 0;

	for (int i = backtrace(frames, FRAMES_MAX); i-- > 0;)
		hash = hash * 4099 + (uintptr_t)frames[i] % 4096;
	return !atomic_exchange(&plan->seen[hash % (STACKS - 3)], true);
}

/* `name` is relative to `fd`, as for openat(). It is empty for the descriptor itself. */
static bool fails(const char *call, int fd, const char *name)
{
	char link[32] = "/proc/self/cwd", base[PATH_MAX] = "", path[2 * PATH_MAX];
	const int before = errno;

	if (fd != -1 && fd == unreadable_fd && strcmp(call, "pread") == 0) {
		unreadable_fd = -1;
		errno = (int)plan->error;
		return true;
	}
	if (fd != AT_FDCWD)
		snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	if (name[0] != '/' && readlink(link, base, sizeof(base) - 1) == -1)
		errno = before;
	snprintf(path, sizeof(path), "%s%s%s", base, base[0] != '\0' && name[0] != '\0' ? "/" : "", name);
	if (plan == NULL || fd == STDERR_FILENO || strncmp(path, plan->folder, strlen(plan->folder)) != 0 ||
	    plan->calls_left < 0 || !is_new_stack() || plan->calls_left-- != 0)
		return false;
	snprintf(plan->failed, sizeof(plan->failed), "%s %.400s", call, path);
	unreadable_fd = strcmp(call, "pread") == 0 ? fd : -1;
	errno = (int)plan->error;
	return true;
}

/* ISO C has no cast from dlsym()'s result to a function. */
#define CALL(type, failure, call, parameters, arguments, fd, name)                                           \
	type call parameters                                                                                 \
	{                                                                                                    \
		__typeof__(&(call)) real;                                                                    \
                                                                                                             \
		*(void **)&real = dlsym(RTLD_NEXT, #call);                                                   \
		return fails(#call, fd, name) ? (failure) : real arguments;                                  \
	}

CALL(DIR *, NULL, opendir, (const char *name), (name), AT_FDCWD, name)
CALL(struct dirent *, NULL, readdir, (DIR * dir), (dir), dirfd(dir), "")
CALL(int, -1, mkostemp, (char *name, int flags), (name, flags), AT_FDCWD, name)
CALL(ssize_t, -1, read, (int fd, void *to, size_t size), (fd, to, size), fd, "")
CALL(ssize_t, -1, pread, (int fd, void *to, size_t size, off_t at), (fd, to, size, at), fd, "")
CALL(ssize_t, -1, write, (int fd, const void *from, size_t size), (fd, from, size), fd, "")
CALL(ssize_t, -1, pwrite, (int fd, const void *from, size_t size, off_t at), (fd, from, size, at), fd, "")
CALL(int, -1, fsync, (int fd), (fd), fd, "")
CALL(int, -1, fdatasync, (int fd), (fd), fd, "")
CALL(int, -1, ftruncate, (int fd, off_t size), (fd, size), fd, "")
CALL(int, -1, fallocate, (int fd, int mode, off_t at, off_t size), (fd, mode, at, size), fd, "")
CALL(int, -1, stat, (const char *name, struct stat *out), (name, out), AT_FDCWD, name)
CALL(int, -1, lstat, (const char *name, struct stat *out), (name, out), AT_FDCWD, name)
CALL(int, -1, fstat, (int fd, struct stat *out), (fd, out), fd, "")
CALL(int, -1, fstatat, (int fd, const char *name, struct stat *out, int flags), (fd, name, out, flags), fd,
    name)
CALL(int, -1, access, (const char *name, int mode), (name, mode), AT_FDCWD, name)
CALL(int, -1, faccessat, (int fd, const char *name, int mode, int flags), (fd, name, mode, flags), fd, name)
CALL(int, -1, mkdir, (const char *name, mode_t mode), (name, mode), AT_FDCWD, name)
CALL(int, -1, mkdirat, (int fd, const char *name, mode_t mode), (fd, name, mode), fd, name)
CALL(int, -1, unlink, (const char *name), (name), AT_FDCWD, name)
CALL(int, -1, unlinkat, (int fd, const char *name, int flags), (fd, name, flags), fd, name)
CALL(int, -1, rename, (const char *name, const char *to), (name, to), AT_FDCWD, name)
CALL(
    int, -1, renameat, (int fd, const char *name, int to_fd, const char *to), (fd, name, to_fd, to), fd, name)
CALL(int, -1, renameat2, (int fd, const char *name, int to_fd, const char *to, unsigned flags),
    (fd, name, to_fd, to, flags), fd, name)
CALL(int, -1, linkat, (int fd, const char *name, int to_fd, const char *to, int flags),
    (fd, name, to_fd, to, flags), fd, name)

static int open_or_fail(int fd, const char *name, int flags, va_list more)
{
	const mode_t mode =
	    (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;

	return fails("open", fd, name) ? -1 : (int)syscall(SYS_openat, fd, name, flags, mode);
}

int openat(int fd, const char *name, int flags, ...)
{
	va_list more;

	va_start(more, flags);
	fd = open_or_fail(fd, name, flags, more);
	va_end(more);
	return fd;
}

int open(const char *name, int flags, ...)
{
	va_list more;
	int fd;

	va_start(more, flags);
	fd = open_or_fail(AT_FDCWD, name, flags, more);
	va_end(more);
	return fd;
}
