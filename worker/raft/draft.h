#ifndef WORKER_RAFT_DRAFT_H
#define WORKER_RAFT_DRAFT_H

#include "common/err.h"
#include "worker/raft/config.h"

/*
 * Builds the next configuration from the current one (§4). Pure: who may change what, and when, is decided in
 * change.c.
 *
 * Voters change only by joint configurations (§4.3). draft_enter() begins one, the steps change the voters of its
 * incoming set, and draft_leave() ends it. Outside of a joint configuration, steps may only change learners.
 */
struct raft_draft {
	struct raft_member members[RAFT_MEMBERS_MAX + RAFT_GONE_MAX]; /* texts are borrowed */
	size_t count;
	unsigned level; /* the cluster's feature level */
};

/* Borrows the texts: the configuration must outlive the draft. */
void draft_of(struct raft_draft *d, const struct raft_config *c);
struct raft_member *draft_find(struct raft_draft *d, uint64_t incarnation);
bool draft_is_joint(const struct raft_draft *d);

/* Begins a joint configuration: the voters become the outgoing set, too. ERR_CONFLICT: it is joint already, or has
 * no voter. */
enum err draft_enter(struct raft_draft *d);
/* Ends a joint configuration. Members without any other role become GONE. ERR_CONFLICT: it is not joint. */
enum err draft_leave(struct raft_draft *d);

/* The steps. They ignore the incarnation 0. A voter of the outgoing set stays one until the joint configuration
 * ends, even if it becomes a learner. ERR_TOO_LARGE: there are too many members. */
enum err draft_voter(struct raft_draft *d, const struct raft_member *m);
enum err draft_learner(struct raft_draft *d, const struct raft_member *m);
void draft_remove(struct raft_draft *d, uint64_t incarnation);

size_t draft_voters(const struct raft_draft *d);
/* Returns the data of an ENTRY_CONFIG; the caller owns the reference. */
struct blob *draft_blob(const struct raft_draft *d);

#endif
