#ifndef TESTS_SIM_SCARCITY_H
#define TESTS_SIM_SCARCITY_H

#include "common/clock.h"
#include "common/conf/volume.h"
#include "worker/kv/kv.h"
#include "worker/raft/entry.h"

/*
 * FAULT_SCARCE: disks of limited and unequal size, and writes that take far more than they carry. The clients' values are tiny
 * beside the marks of a disk, so an entry that changes several keys costs a multiple of its real cost. It takes that much of a
 * limited disk for a while.
 *
 * In some of these universes, most nodes have small volumes of different sizes, with the segment and the budgets that follow from
 * them. A node that starts in the second half may find that its directory was moved to another one. The laws:
 *
 * - A command is refused for its allowance only if it costs more, and is applied only if it does not.
 * - A node that knows its disk applies such an entry only if the disk has the room.
 * - The leader holds back or refuses a write for lack of room only in a universe with full disks.
 */
struct universe;
struct node;

/* What a node knows of the last limit on its disk. */
struct scarcity {
	struct instant since; /* the limit was set */
	uint64_t looks; /* the node's count of measurements then */
	uint64_t
	    known_after; /* it submitted later entries in knowledge of the limit; UINT64_MAX: it has not yet */
};

/* The segment and the budgets of a life that begins now: those of its volume, or those of the plan. */
struct volume_defaults scarcity_sizes(const struct node *n);
/* Leaves this much free on the node's disk for this long. */
void scarcity_limit(struct node *n, uint64_t free, struct span length);
/* Not while a state is rotten: see strike_rot(). */
bool scarcity_may_begin(struct universe *u);
bool strike_scarce(struct universe *u);
void scarcity_on_turn(struct node *n);
/* The node has applied the entry, with these changes and this result. */
void scarcity_on_entry(
    struct node *n, const struct entry *e, const struct kv_changes *changes, struct bytes result);

#endif
