#ifndef COMMON_FAIR_LIMIT_H
#define COMMON_FAIR_LIMIT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/param.h>

/*
 * A limit that refuses only the clients that have filled it (docs/decisions/0068). A client with less than a 64th of the limit may
 * exceed it, until all together have an eighth more.
 */
#define FAIR_LIMIT_MODEST_PART 64
#define FAIR_LIMIT_EXCESS_PART 8

struct fair_limit {
	uint64_t limit;
	uint64_t by_all, by_flow; /* what is in use: by all clients, and by the one that asks */
};

/* The most that all clients together can have. */
static inline uint64_t fair_limit_ceiling(uint64_t limit)
{
	return limit + howmany(limit, FAIR_LIMIT_EXCESS_PART);
}

/* May the client add `more`? */
static inline bool fair_limit_admits(struct fair_limit use, uint64_t more)
{
	if (use.by_all + more <= use.limit)
		return true;
	return use.by_flow < howmany(use.limit, FAIR_LIMIT_MODEST_PART) &&
	       use.by_all + more <= fair_limit_ceiling(use.limit);
}

#endif
