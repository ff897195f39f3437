#define _GNU_SOURCE
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

/*
 * Preloaded into a node's processes by tests/power/real. The environment names
 *
 *	POWER_SYNCS_LEFT	a file with an int, which all processes count down if it is positive. The one that reaches 0 dies
 *				before its sync
 *	POWER_SYNCS_OMITTED	a text; the syncs of paths that contain it do nothing
 */

/* Most syncs are of the Raft log, so only one of so many counts there. */
#define LOG_SYNCS_A_COUNT 8

static atomic_int *left;
static const char *omitted;

__attribute__((constructor)) static void map_counter(void)
{
	const char *path = getenv("POWER_SYNCS_LEFT");
	const int fd = path == NULL ? -1 : open(path, O_RDWR | O_CLOEXEC);

	left = mmap(NULL, sizeof(*left), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (left == MAP_FAILED)
		abort();
	omitted = getenv("POWER_SYNCS_OMITTED");
	close(fd);
}

static int run_sync(long call, int fd)
{
	static atomic_uint log_syncs;
	char link[40], path[4096] = "";

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	if (readlink(link, path, sizeof(path) - 1) == -1)
		path[0] = '\0';
	if (*left > 0 && (strstr(path, ".log") == NULL || ++log_syncs % LOG_SYNCS_A_COUNT == 0) &&
	    --*left == 0)
		kill(getpid(), SIGKILL);
	return omitted != NULL && strstr(path, omitted) != NULL ? 0 : (int)syscall(call, fd);
}

int fsync(int fd)
{
	return run_sync(SYS_fsync, fd);
}

int fdatasync(int fd)
{
	return run_sync(SYS_fdatasync, fd);
}
