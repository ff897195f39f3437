#ifndef CTL_ADMIN_LATENCY_H
#define CTL_ADMIN_LATENCY_H

#include "common/clock.h"

/* A histogram of durations, exact to 1 %. Zeroed memory is an empty one. */

#define LATENCY_BUCKETS 3000

struct latency {
	uint64_t count, buckets[LATENCY_BUCKETS];
};

void latency_add(struct latency *l, struct span s);
/* In seconds; 0 if it is empty. `share` is 0.5 for the median, and 1 for the maximum. */
double latency_quantile(const struct latency *l, double share);

#endif
