#ifndef COMMON_THRESHOLD_H
#define COMMON_THRESHOLD_H

#include <stddef.h>
#include <stdlib.h>

/*
 * Beyond a threshold another code path takes over, which must give the same result. Few tests have inputs of that size. So in the
 * sanitizers' builds, the variable LOW_THRESHOLDS sends ordinary inputs along those paths. A limit is no threshold, and neither is
 * anything that changes what a log entry does.
 */

static inline bool thresholds_are_low(void)
{
#ifdef SANITIZED
	return getenv("LOW_THRESHOLDS") != NULL;
#else
	return false;
#endif
}

static inline size_t threshold(size_t usual, size_t low)
{
	return thresholds_are_low() ? low : usual;
}

#endif
