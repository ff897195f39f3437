#ifndef WORKER_CONSENSUS_SPARE_CHECK_H
#define WORKER_CONSENSUS_SPARE_CHECK_H

#include "common/conf/conf.h"

/*
 * Checks whether the other members can do without this node. That takes a leader that a majority has confirmed, and a
 * majority of all voters that answers GET /v1/status, not counting this node. Each of these voters must know a leader
 * and must not be quarantined. Then a majority still has everything that this node has lost.
 */
struct spare_check {
	const struct conf *conf; /* of this node; the addresses in [cluster] join are asked too */
	uint64_t cluster, incarnation; /* of this node; 0: no longer known */
	struct bytes members; /* an encoded configuration, perhaps outdated; may be empty */
	const char *others; /* further addresses to ask, as in [cluster] join; may be empty */
};

/* Blocks, and repeats the questions until the check passes or `timeout` is over. If it passes, returns true and sets
 * *join to the HTTP addresses of the other members, as in [cluster] join. Otherwise returns false and sets *why to
 * the reason. The caller frees *join or *why. */
bool spare_check_passes(const struct spare_check *q, struct span timeout, char **join, char **why);

#endif
