#include "worker/replica/requests/passing/interest.h"

#include "worker/replica/requests/pending.h"

struct interest {
	struct instant due; /* of the next question */
	uint64_t last; /* the end of the log at the last one */
};

void interest_init(struct replica *r)
{
	r->interest = xcalloc(1, sizeof(*r->interest));
}

/* The leader remembers a question for an election timeout. */
void interest_turn(struct replica *r, bool has_streams)
{
	struct interest *i = r->interest;
	struct raft_view v;

	if (!instant_passed(i->due, r->now) ||
	    (!has_streams && pending_first(r->pendings, STAGE_APPLIED) == NULL))
		return;
	v = raft_view(r->raft);
	if (v.role == RAFT_LEADER || v.last.index == i->last ||
	    raft_read(r->raft, unused_number(r), r->now) != ERR_OK)
		return;
	i->due = instant_add(r->now, (struct span){ r->o.election.ns / 2 });
	i->last = v.last.index;
}
