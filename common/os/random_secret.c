#include <stdlib.h>
#include <sys/random.h>

#include "common/random.h"

/* In a file of its own, so that a program that must be repeatable can link another source. */
void random_secret_bytes(void *to, size_t size)
{
	if (getrandom(to, size, 0) != (ssize_t)size)
		abort();
}

uint64_t random_secret(void)
{
	uint64_t v;

	random_secret_bytes(&v, sizeof(v));
	return v;
}
