#include <unistd.h>

#include "common/os/processors.h"

/*
 * Libraries size their thread pools and spin locks by sysconf(3), which counts the processors of the host. NNG starts over
 * a hundred threads in each worker on a host with 96, and has no documented way to ask for fewer. So a worker has its own
 * sysconf(), which the linker prefers to the C library's. A library that counts in another way is not affected.
 */

/* A worker keeps no more threads busy than this. */
#define LIBRARY_PROCESSORS_MOST 4

/* glibc's own, under the name that its headers use. dlsym(3) would find nothing in a static program. */
long __sysconf(int name);

/* The sanitizers call it while they start. */
__attribute__((no_sanitize("address", "thread", "undefined"))) long sysconf(int name)
{
	if (name == _SC_NPROCESSORS_ONLN) {
		unsigned count = processors_count();

		return count < LIBRARY_PROCESSORS_MOST ? count : LIBRARY_PROCESSORS_MOST;
	}
	return __sysconf(name);
}
