#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <unistd.h>

/* For LD_PRELOAD: the host seems to have $HOST_PROCESSORS processors, and NNG in the version $HOST_NNG. */

long sysconf(int name)
{
	long (*next)(int) = dlsym(RTLD_NEXT, "sysconf");
	const char *count = getenv("HOST_PROCESSORS");

	if (count != NULL && (name == _SC_NPROCESSORS_ONLN || name == _SC_NPROCESSORS_CONF))
		return strtol(count, NULL, 10);
	return next(name);
}

const char *nng_version(void)
{
	const char *(*next)(void) = dlsym(RTLD_NEXT, "nng_version");
	const char *version = getenv("HOST_NNG");

	return version != NULL ? version : next();
}
