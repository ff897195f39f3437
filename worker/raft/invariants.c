#include "worker/raft/invariants.h"

#include <assert.h>

#include "worker/raft/configs.h"

void check(const struct raft *r)
{
	const struct raft_log *l = &r->log;

	assert(l->base.index <= l->applied && l->applied <= l->commit);
	assert(l->applied <= l->durable || r->install || r->ticket_durable < r->apply_ticket);
	assert(l->commit <= l->last.index && l->durable <= l->handed && l->handed <= l->last.index);
	assert(l->base.index < l->first && l->first <= l->durable + 1);
	assert(l->last.term <= r->hard.term);
	assert(r->config_count > 0 && config_now(r)->index <= l->last.index);
	assert(r->role != RAFT_LEADER || (r->leader == r->o.self && r->hard.vote == r->o.self));
	assert(r->role == RAFT_LEADER || r->leader != r->o.self);
	assert(r->role != RAFT_CANDIDATE || (r->leader == 0 && r->hard.vote == r->o.self));
	assert(r->role != RAFT_PRE_CANDIDATE || r->leader == 0);
	assert(r->role == RAFT_PRE_CANDIDATE ? !r->stands || r->hard.vote == r->o.self
					     : r->stands == (r->role == RAFT_CANDIDATE));
	assert((r->role == RAFT_LEADER) == (r->peers != NULL));
	assert(r->ticket_durable <= r->ticket_given);
	for (size_t i = 0; i < r->peer_count; i++)
		assert(r->peers[i].state == PROGRESS_IMAGE || r->peers[i].next > l->base.index);
}
