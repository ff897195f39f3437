#include "ctl/admin/latency.h"

#include <math.h>

#define GROWTH 1.01

void latency_add(struct latency *l, struct span s)
{
	l->buckets[(int)fmin(ceil(log(fmax((double)s.ns, 1)) / log(GROWTH)), LATENCY_BUCKETS - 1)]++;
	l->count++;
}

double latency_quantile(const struct latency *l, double share)
{
	uint64_t seen = 0;

	for (int i = 0; i < LATENCY_BUCKETS && l->count > 0; i++)
		if ((double)(seen += l->buckets[i]) >= share * (double)l->count)
			return pow(GROWTH, i) / 1e9;
	return 0;
}
