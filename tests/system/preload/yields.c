#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

/* For LD_PRELOAD: a thread that yields the processor makes the file $YIELDS/ID, where ID is its thread id. */

int sched_yield(void)
{
	const char *directory = getenv("YIELDS");
	char path[PATH_MAX];
	int fd;

	if (directory != NULL) {
		snprintf(path, sizeof(path), "%s/%d", directory, gettid());
		if ((fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)) != -1)
			close(fd);
	}
	return (int)syscall(SYS_sched_yield);
}
