#ifndef WORKER_CONSENSUS_REPAIR_SPARE_CHECK_H
#define WORKER_CONSENSUS_REPAIR_SPARE_CHECK_H

#include "common/buf.h"
#include "common/conf/conf.h"

/*
 * Checks whether the other members can do without this node. That takes a leader that a majority has confirmed, and a
 * majority of all voters that answers, not counting this node. Each of these voters must know a leader and must not be
 * quarantined. Then a majority still has everything that this node has lost.
 *
 * A node with peer URLs hears that from the leader (spare_call.h). Any other node asks each member for GET /v1/status. So does
 * the first kind if nobody calls, or if the leader may run a version that gives no verdict. While no member answers, a node of the
 * second kind listens for their calls, which tell it their present addresses.
 */
struct spare_check {
	const struct conf *conf; /* of this node; the addresses in [cluster] join are asked too */
	int listener; /* of the peer port; borrowed */
	uint64_t cluster, incarnation; /* of this node; 0: no longer known */
	struct blob *members; /* a configuration, perhaps outdated; may be NULL */
	const char *others; /* further addresses to ask, as in [cluster] join; may be empty */
	bool keeps_log; /* only its state is damaged, so one other voter with a trusted state suffices */
	bool seems_alone; /* it knows of no other voters, and gives up soon unless a member calls */
};

#define SPARE_SEEMS_ALONE "it knows of no other voters; if there are some, name them in [cluster] join"

struct spare_answer {
	struct buf why; /* the check has failed */
	/* Where the node joins again: the other members' addresses for clients, or else their peer addresses. */
	struct buf http, peers;
};

/* Blocks, and repeats the questions until the check passes or `timeout` is over. Returns whether it has passed. The caller frees
 * the buffers of *out. */
bool spare_check_passes(const struct spare_check *q, struct span timeout, struct spare_answer *out);

#endif
