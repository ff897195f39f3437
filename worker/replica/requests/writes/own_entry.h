#ifndef WORKER_REPLICA_REQUESTS_WRITES_OWN_ENTRY_H
#define WORKER_REPLICA_REQUESTS_WRITES_OWN_ENTRY_H

#include "worker/replica/base/context.h"

/*
 * An entry that the leader proposes for no client, whenever its state lacks something. It goes straight into this leader's log. A request
 * would be repeated under the next leader, whose options or knowledge may differ.
 */

/* Does this node lead with a state that is trusted, has the level, and shows what earlier leaders and the entry at `last` have done? */
bool own_entry_is_possible(const struct replica *r, struct raft_pos last, unsigned level);
/* Sets *last unless the proposal is refused. `allowance` is as for attempt_own_command(). */
bool own_entry_propose(
    struct replica *r, const struct kv_step *step, uint64_t allowance, struct raft_pos *last);

#endif
