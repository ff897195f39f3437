#include "daemon/core_dumps.h"

#include <stdio.h>
#include <sys/resource.h>

#include "common/report/log.h"

/* PR_SET_DUMPABLE would do both in one step, but it also hides the process from its own user's monitoring in /proc. */
void core_dumps_forbid(void)
{
	/* The kernel ignores the limit if it pipes dumps to a program. With this filter, that gets no memory. */
	FILE *filter = fopen("/proc/self/coredump_filter", "we");

	if (filter != NULL) {
		fputs("0", filter);
		fclose(filter);
	}
	if (setrlimit(RLIMIT_CORE, &(struct rlimit){ 0 }) == -1)
		log_warn("cannot disable core dumps");
}
