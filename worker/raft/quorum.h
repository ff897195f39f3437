#ifndef WORKER_RAFT_QUORUM_H
#define WORKER_RAFT_QUORUM_H

#include <stddef.h>
#include <stdint.h>

/*
 * Majorities (§3.4, §3.6) and joint majorities (§4.3). During a change of members, a decision needs a majority of the
 * incoming voters and one of the outgoing voters. An empty set agrees with everything.
 */
#define RAFT_MEMBERS_MAX 32

struct voter_set {
	uint64_t ids[RAFT_MEMBERS_MAX];
	size_t count;
};

struct quorum {
	struct voter_set incoming, outgoing;
};

enum quorum_vote { VOTE_NONE, VOTE_YES, VOTE_NO };
enum quorum_verdict { QUORUM_PENDING, QUORUM_WON, QUORUM_LOST };

/* The largest value, such as a log index, that a majority of each set has reached; UINT64_MAX for an empty quorum. */
uint64_t quorum_reached(const struct quorum *q, uint64_t (*value)(void *arg, uint64_t id), void *arg);

/* QUORUM_PENDING: the missing votes can still decide it. */
enum quorum_verdict quorum_decide(
    const struct quorum *q, enum quorum_vote (*vote)(void *arg, uint64_t id), void *arg);

bool voter_set_has(const struct voter_set *h, uint64_t id);
bool quorum_has(const struct quorum *q, uint64_t id);

#endif
