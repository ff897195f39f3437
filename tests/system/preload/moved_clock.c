#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* Preloaded into a node's processes. MOVED_CLOCK names a file with a number of seconds, which pass as in a suspension. */
static const _Atomic int64_t *seconds;

__attribute__((constructor)) static void map_seconds(void)
{
	const char *path = getenv("MOVED_CLOCK");
	const int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;

	if ((seconds = mmap(NULL, sizeof(*seconds), PROT_READ, MAP_SHARED, fd, 0)) == MAP_FAILED)
		abort();
	close(fd);
}

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
	const int result = (int)syscall(SYS_clock_gettime, clock_id, tp);

	if (result == 0 && seconds != NULL && (clock_id == CLOCK_BOOTTIME || clock_id == CLOCK_REALTIME))
		tp->tv_sec += *seconds;
	return result;
}
