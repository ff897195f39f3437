#ifndef TESTS_SIM_RENEWAL_LAWS_H
#define TESTS_SIM_RENEWAL_LAWS_H

#include "common/buf.h"

/*
 * Renewals beside a state lane that one entry holds for seconds (FAULT_LONG_ENTRY).
 *
 *	bypass	a timely renewal does not wait for the leader's state lane, unless that has yet to apply an entry that wrote
 *		its lease, or one that ends a lease, releases a lock or changes a principal
 *
 * The laws "renewed" and "early" of lease_laws.h say what such a renewal must not overtake.
 */
struct universe;

struct renewal_laws {
	uint64_t hazard; /* the highest index at which a leader has proposed an entry of those kinds */
};

/* Holds up the state lane of a node, often that of the leader. */
bool strike_long_entry(struct universe *u);
bool renewal_laws_is_leader_held(struct universe *u);

/* A leader has proposed this command. */
void renewal_laws_on_proposal(struct universe *u, uint64_t index, struct bytes command);
/* Checks the renewals that are under way. */
void renewal_laws_check(struct universe *u);

#endif
