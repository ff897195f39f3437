#ifndef WORKER_HTTP_WORKER_ACCESS_GUESSES_H
#define WORKER_HTTP_WORKER_ACCESS_GUESSES_H

#include "common/clock.h"
#include "worker/http/sharing/source.h"

/* Counts the invalid tokens of each network. A count lasts for `ban` from its first failure. If it reaches `failures_max`, the
 * network is banned for `ban` from then on. Set the first two fields, at any time, and zero the rest. */
struct guesses {
	uint64_t failures_max; /* 0: nothing is counted */
	struct span ban;
	struct guesser *guessers;
};

/* Beyond this, the network whose last failure is the oldest is forgotten. */
#define GUESSES_NETWORKS_MAX 16384

/* Counts a failure. Returns how long its answer must wait. */
struct span guesses_fail(struct guesses *g, const struct source *s, struct instant now);
/* Returns the seconds until the ban ends, rounded up; 0: there is none. */
uint32_t guesses_ban_s(const struct guesses *g, const struct source *s, struct instant now);

#endif
