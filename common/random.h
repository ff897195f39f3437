#ifndef COMMON_RANDOM_H
#define COMMON_RANDOM_H

#include <stddef.h>
#include <stdint.h>

/*
 * Random numbers. `struct random` is a small generator (SplitMix64) for timeouts and simulation: the same seed gives
 * the same numbers. random_secret() gets its numbers from the kernel, for identities.
 */
struct random {
	uint64_t state;
};

uint64_t random_next(struct random *r);
/* Evenly distributed from 0 to limit - 1; limit > 0. */
uint64_t random_below(struct random *r, uint64_t limit);
/* 64 unpredictable bits from the kernel; ends the process if there are none. */
uint64_t random_secret(void);
/* Likewise fills up to 256 bytes, for keys. */
void random_secret_bytes(void *to, size_t size);

#endif
