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
 * An election with another cause, such as the claim of a preferred voter, ends these laws. The term must have lasted until then.
 */
struct universe;

struct slow_spell {
	struct instant until;
	struct instant next; /* no spell begins before */
	struct span turn; /* of a lane */
	uint64_t term; /* at its beginning */
	bool has_killed;
	bool keeps_term; /* nothing at its beginning gives a reason for an election */
	bool is_undisturbed; /* its laws still apply */
	int spared; /* the node whose disk stays fast, or NOBODY */
};

bool strike_all_slow(struct universe *u);
/* Call it before anything else gives a reason for an election. */
void slow_disks_end_laws(struct universe *u);

#endif
