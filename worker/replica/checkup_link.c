#include "worker/replica/checkup_link.h"

#include "worker/replica/base/nodes.h"
#include "worker/replica/replica.h"
#include "worker/replica/status.h"

struct replica_facts replica_tell_facts(struct replica *r, struct buf *status, struct instant now)
{
	const struct raft_view v = takes_part(r) ? raft_view(r->raft) : (struct raft_view){ 0 };
	/* Without a quota, no summary is made, and only an admin can raise the alarm. */
	const struct quota_summary none = { .alarm.by_admin = 1 };

	r->now = now;
	status_put(r, status);
	return (struct replica_facts){ .quotas = r->meta.quotas.count > 0 ? r->quota_summary : none,
		.principals = r->principals,
		.principals_version = r->principals_version,
		.awaits_sync = v.durable < v.last.index };
}

void replica_send_vitals(struct replica *r, struct bytes json)
{
	const struct node *n;

	for (size_t i = 0; (takes_part(r) || r->has_lost_writes) && (n = node_next(r, &i)) != NULL;)
		if (n->reachable && n->cluster == r->identity.cluster && is_known_member(r, n->incarnation)) {
			wire_put_u8(&r->frame, PEER_VITALS);
			peer_vitals_put(&r->frame, &(struct peer_vitals){ json });
			send_frame(r, n->incarnation);
		}
}

bool replica_expects_vitals(const struct replica *r, uint64_t incarnation)
{
	return node_find(r, incarnation) != NULL && takes_part(r);
}

void on_vitals(struct replica *r, uint64_t from, const struct peer_vitals *m)
{
	if (r->env.vitals != NULL && takes_part(r) && is_known_member(r, from))
		r->env.vitals(r->env.arg, from, m->json);
}
