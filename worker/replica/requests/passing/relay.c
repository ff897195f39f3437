#include "worker/replica/requests/passing/relay.h"

#include "worker/replica/base/feature_level.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/base/space.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/passing/forward.h"
#include "worker/replica/requests/passing/lag.h"
#include "worker/replica/requests/writes/proposal.h"

bool relay_is_outside(const struct replica *r)
{
	return r->raft == NULL || formation_state(r) == FORMATION_REMOVED;
}

/* A follower that lacks the room for an entry would never learn the result of a write that it had forwarded. */
static bool lacks_room_for(const struct replica *r, const struct pending *p)
{
	return p->kind == REQUEST_WRITE && p->allowance >= space_of(r)->room.to_add;
}

/* A new voter has the log, or has founded the cluster. A request that waits for an index will soon have it. */
static bool lags_for(const struct replica *r, const struct pending *p)
{
	if (lag_now(r) == LAG_NEW && quorum_has(&raft_config(r->raft)->quorum, r->identity.incarnation))
		return p->kind == REQUEST_READ && p->level == LEVEL_STALE;
	return lag_now(r) != LAG_NONE;
}

bool relay_is_due(const struct replica *r, const struct pending *p)
{
	if (relay_is_outside(r))
		return formation_passes_on(r);
	/* Changes of members and transfers of leadership don't need the state. */
	if (p->kind != REQUEST_READ && p->kind != REQUEST_WRITE)
		return false;
	return r->quarantined != NULL || ((lags_for(r, p) || lacks_room_for(r, p)) && !leads(r));
}

/* Each attempt has a new number and so asks the next member, because some may have been removed, too. 0: no member is
 * reachable. */
static uint64_t find_member(const struct replica *r, uint64_t attempt)
{
	uint64_t cluster = r->raft != NULL ? r->identity.cluster : r->visits, members[NODES_MAX];
	const struct node *n;
	size_t i = 0, count = 0;

	while ((n = node_next(r, &i)) != NULL)
		if (n->reachable && n->cluster == cluster && !n->removed)
			members[count++] = n->incarnation;
	return count == 0 ? 0 : members[attempt % count];
}

void relay_route(struct replica *r, struct pending *p, const struct raft_view *v)
{
	uint64_t whom = relay_is_outside(r)      ? find_member(r, p->number)
			: v->role == RAFT_LEADER ? 0
						 : v->leader;

	if (level_is_beyond(r, whom, p->needs))
		refuse_for_level(r, p);
	else if (whom != 0)
		forward_whole(r, p, whom, LEVEL_LINEARIZABLE, true);
	else
		pending_move(r->pendings, p, STAGE_ROUTE);
}
