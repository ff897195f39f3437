#ifndef WORKER_CONSENSUS_REPAIR_SPARE_CHECK_H
#define WORKER_CONSENSUS_REPAIR_SPARE_CHECK_H

#include "common/buf.h"
#include "common/conf/conf.h"
#include "worker/raft/entry.h"

/*
 * Gets the verdict on whether the other members can do without this node (worker/replica/base/repair_verdict.h).
 *
 * The members give it at the peer port (spare_call.h). If one of them runs a version that does not, or if no leader calls, this node
 * asks for their status over HTTP, and applies the same rule for them (spare_survey.h).
 */
struct spare_check {
	const struct conf *conf; /* of this node; the addresses in [cluster] join are asked too */
	int listener; /* of the peer port; borrowed */
	uint64_t cluster, incarnation; /* of this node; 0: no longer known */
	struct blob *members; /* a configuration, perhaps outdated; may be NULL */
	const char *others; /* further addresses to ask, as in [cluster] join; may be empty */
	bool keeps_log; /* only its state is damaged */
	struct raft_pos log_base; /* then the entry before its log */
	bool seems_alone; /* it knows of no other voters, and gives up soon unless a member calls */
};

#define SPARE_HAS_SUCCESSOR "another incarnation of it has replaced it as a member"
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
