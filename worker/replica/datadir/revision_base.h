#ifndef WORKER_REPLICA_DATADIR_REVISION_BASE_H
#define WORKER_REPLICA_DATADIR_REVISION_BASE_H

#include <stdint.h>

/*
 * Chooses the *base* of a restored or recovered cluster: the index and the revision after which it goes on. The base is the
 * time of day in microseconds, because only the clock knows of earlier restores (docs/decisions/0013). Pure.
 */

/* Leaves 2^48 revisions below 2^53, up to which every reader of JSON is exact. The clock reaches it in the year 2246. */
#define REVISION_BASE_MAX ((UINT64_C(1) << 53) - (UINT64_C(1) << 48))

struct base_facts {
	uint64_t
	    last; /* the last index of the old cluster that is known here; no revision is above its index */
	uint64_t clock_us; /* since 1970 */
	uint64_t floor; /* the operator's --revision-floor; 0: none */
};

enum base_verdict {
	BASE_BY_CLOCK,
	BASE_BY_FLOOR, /* the clock is wrong or below the floor, so a later restore may need a floor too */
	/* There is no base: */
	BASE_CLOCK_UNSET, /* it shows a time before this program was written */
	BASE_CLOCK_BEHIND, /* it is not above `last` */
	BASE_CLOCK_AHEAD, /* it is above REVISION_BASE_MAX */
	BASE_EXHAUSTED, /* `last` or `floor` leaves no room */
};

/* *base is 0 if there is none. */
enum base_verdict revision_base_choose(struct base_facts facts, uint64_t *base);

#endif
