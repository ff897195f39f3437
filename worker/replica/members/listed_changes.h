#ifndef WORKER_REPLICA_MEMBERS_LISTED_CHANGES_H
#define WORKER_REPLICA_MEMBERS_LISTED_CHANGES_H

#include "common/ipc/member.h"
#include "worker/replica/base/context.h"

/* The changes of members that etcd's API asks for by a member id, and etcd's rules for them. */

/* Each member once: a successor stands for the voter that it is about to replace. Borrows from the configuration. */
struct listed_members {
	struct raft_member list[RAFT_MEMBERS_MAX];
	size_t count;
};

struct listed_members listed_members_of(const struct raft_config *c);

/* For the leader. Returns what raft_change() does, or ERR_URL_IN_USE, ERR_LEARNERS, ERR_NOT_LEARNER, ERR_LEARNER_LAGS or
 * ERR_UNSTARTED. A request that is repeated adds no second member. */
enum err listed_change_propose(struct replica *r, const struct member_change *c, struct raft_pos *pos);
/* Does the configuration show the change? */
bool listed_change_is_done(const struct raft_config *config, const struct member_change *c);

#endif
