#ifndef WORKER_REPLICA_BASE_FOUNDING_H
#define WORKER_REPLICA_BASE_FOUNDING_H

#include "worker/kv/kv.h"
#include "worker/raft/config.h"

/* What the data of entry 1 says about access control. The result borrows from it. */
static inline struct kv_first_admins founding_first_admins(struct bytes founding)
{
	const struct raft_founding f = raft_founding_of(founding);

	return (struct kv_first_admins){
		.names = f.first_admins, .settings = f.settings, .level = raft_members_of(founding).level
	};
}

#endif
