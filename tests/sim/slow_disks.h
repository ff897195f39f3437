#ifndef TESTS_SIM_SLOW_DISKS_H
#define TESTS_SIM_SLOW_DISKS_H

#include "common/clock.h"

/*
 * All disks are slow for a while, as behind one SAN: each turn of a lane takes about the same time, up to four election
 * timeouts. In a universe without other faults, these laws hold at the end of such a spell:
 *
 *	the cluster has a leader, and the term that it had before (E16)
 *	if the spell began with the death of the leader, there is a new one (E17)
 *	so there is if one follower's disk stays fast, which may then take over
 *
 * Another fault ends these laws, and the term must have lasted until then. So does the claim of a preferred voter; but if half of the
 * spell is left for its election, there must be a leader at the end.
 */
struct universe;

struct slow_spell {
	struct instant halfway, until;
	struct instant next; /* no spell begins before */
	struct span turn; /* of a lane */
	uint64_t term; /* at its beginning */
	bool has_killed;
	bool keeps_term; /* nothing has given a reason for an election */
	bool is_undisturbed; /* its laws still apply */
	int spared; /* the node whose disk stays fast, or NOBODY */
};

bool strike_all_slow(struct universe *u);
/* Call it before another fault strikes. */
void slow_disks_end_laws(struct universe *u);
void slow_disks_on_claim(struct universe *u);

#endif
