#ifndef WORKER_REPLICA_DATADIR_REVISION_BASE_H
#define WORKER_REPLICA_DATADIR_REVISION_BASE_H

#include <stdint.h>

/*
 * Chooses the *base* of a restored or recovered cluster: the index and the revision after which it goes on. The base follows the
 * time of day, because only the clock knows of earlier restores (docs/decisions/0013). Pure.
 */

/* Leaves 2^48 revisions below 2^53, up to which every reader of JSON is exact. The long scale reaches it in the year 2246. */
#define REVISION_BASE_MAX ((UINT64_C(1) << 53) - (UINT64_C(1) << 48))

/* How a time of day becomes a base. Each base of the long scale is above each of the short one. */
enum base_scale {
	BASE_SCALE_SHORT, /* units of 10 microseconds since 2025: at most 14 digits until 2056 */
	BASE_SCALE_LONG, /* microseconds since 1970: 16 digits */
};

struct base_facts {
	/* The last index of the old cluster that is known here; no revision is above its index. */
	uint64_t last;
	uint64_t clock_us; /* since 1970 */
	uint64_t floor; /* the operator's --revision-floor; 0: none */
	unsigned level; /* the feature level of the old cluster */
	uint64_t exact; /* the operator's --revision-base; 0: none */
};

enum base_verdict {
	BASE_BY_CLOCK,
	BASE_BY_FLOOR, /* the clock is wrong or below the floor, so a later restore may need a floor too */
	BASE_BY_OPERATOR, /* it is `exact` */
	/* There is no base: */
	BASE_CLOCK_UNSET, /* it shows a time before this program was written */
	BASE_CLOCK_BEHIND, /* it is not above `last` */
	BASE_CLOCK_AHEAD, /* it is above REVISION_BASE_MAX */
	BASE_EXHAUSTED, /* `last`, `floor` or `exact` leaves no room */
	BASE_TOO_LOW, /* `exact` is below revision_base_least() */
};

/* *base is 0 if there is none. */
enum base_verdict revision_base_choose(struct base_facts facts, uint64_t *base);
/* Returns the lowest base with which a state can go on. */
uint64_t revision_base_least(uint64_t last);
/* Returns the term to leap to, for a cluster that keeps its id for etcd's clients. Patroni takes a lower term than it has seen for a
 * stale node, and `last_term` may be behind. So the term follows the time too: the clock's, or that of `base` if it is later. */
uint64_t revision_base_term(uint64_t last_term, uint64_t base, uint64_t clock_us);

/* Returns the short scale, unless clients may hold fencing tokens of the long one. */
enum base_scale revision_base_scale(struct base_facts facts);
/* Returns the scale on which an index or a revision lies. */
enum base_scale revision_base_scale_of(uint64_t index);
/* Convert between microseconds since 1970 and a base. A time before the scale begins gives 0. */
uint64_t revision_base_at(enum base_scale scale, uint64_t clock_us);
uint64_t revision_base_time_us(enum base_scale scale, uint64_t base);

#endif
