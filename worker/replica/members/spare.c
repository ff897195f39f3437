#include "worker/replica/members/spare.h"

#include "worker/replica/base/nodes.h"
#include "worker/replica/members/listed_changes.h"

/* Only the answer to a heartbeat that was sent after `since` counts. An earlier one may be from a node that is damaged by now. */
static bool is_sound_since(const struct replica *r, uint64_t incarnation, struct instant since)
{
	const struct node *n = node_find(r, incarnation);
	struct raft_peer_view v;

	if (incarnation == r->identity.incarnation)
		return r->quarantined == NULL;
	return n != NULL && n->connected && raft_peer_view(r->raft, incarnation, &v) && !v.quarantined &&
	       v.confirmed.ns > since.ns && !instant_passed(instant_add(v.confirmed, r->o.election), r->now);
}

/* A node that keeps its log forgets no vote and no entry. It needs only one voter with a trusted state, and may be needed to elect it. */
static bool can_replace_state(const struct replica *r, const struct node *damaged)
{
	return damaged->keeps_log && r->quarantined == NULL &&
	       quorum_has(&raft_config(r->raft)->quorum, r->identity.incarnation);
}

/* Writes why the node at this place must not repair itself yet; nothing if it may. */
static void object_to_repair(
    const struct replica *r, const struct node *damaged, const struct raft_member *place, struct buf *why)
{
	const struct voter_set *voters = &raft_config(r->raft)->quorum.incoming;
	const struct node *member = node_find(r, place->incarnation);
	size_t sound = 0, needed = voters->count / 2 + 1;

	for (size_t i = 0; i < voters->count; i++)
		sound += voters->ids[i] != place->incarnation &&
			 is_sound_since(r, voters->ids[i], damaged->damaged_since);
	if (member != NULL && member->connected)
		buf_append_text(why, "another process of this member is connected to the leader");
	else if (can_replace_state(r, damaged))
		return;
	else if (raft_config(r->raft)->quorum.outgoing.count > 0)
		buf_append_text(why, "the voters are just being changed");
	else if (sound < needed)
		buf_printf(why, "of %zu voters, %zu are available without it, and %zu are needed",
		    (size_t)voters->count, sound, needed);
}

static void tell_damaged_node(struct replica *r, const struct node *damaged)
{
	const struct listed_members all = listed_members_of(raft_config(r->raft));
	struct peer_spare verdict = { .cluster = r->identity.cluster };
	const struct raft_member *place = NULL;
	struct buf why = { 0 }, peers = { 0 };

	for (const struct raft_member *m = all.list; m < all.list + all.count; m++)
		if (raft_member_has_urls(m) && node_at_member(r, m) == damaged)
			place = m;
	if (place == NULL)
		return;
	if (!place->listing.unstarted && bytes_equal(place->id, bytes_text(damaged->id)))
		verdict.incarnation = place->incarnation;
	/* Only the leader knows for certain that a member was replaced. */
	if (verdict.incarnation == 0 && !leads(r))
		return;
	object_to_repair(r, damaged, place, &why);
	for (const struct raft_member *m = all.list; m < all.list + all.count; m++)
		if (m != place && verdict.incarnation != 0 && why.size == 0)
			buf_printf(&peers, "%s%.*s", peers.size > 0 ? ", " : "", (int)m->peer.size,
			    (const char *)m->peer.data);
	verdict.objection = buf_bytes(&why);
	verdict.peers = buf_bytes(&peers);
	wire_put_u8(&r->frame, PEER_SPARE);
	peer_spare_put(&r->frame, &verdict);
	send_frame(r, damaged->incarnation);
	buf_free(&why);
	buf_free(&peers);
}

void spare_tick(struct replica *r)
{
	const struct node *n;
	size_t i = 0;

	while ((n = node_next(r, &i)) != NULL)
		if (n->damaged_since.ns != 0 && n->reachable &&
		    (raft_confirmed(r->raft, r->now) ||
			(raft_view(r->raft).leader == 0 && can_replace_state(r, n))))
			tell_damaged_node(r, n);
}
