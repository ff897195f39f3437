#include "worker/replica/members/spare.h"

#include "worker/replica/base/nodes.h"
#include "worker/replica/base/repair_verdict.h"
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

/* Does the log or the state contain this committed entry? */
static bool has_committed_entry(const struct replica *r, struct raft_pos pos)
{
	const struct raft_view v = raft_view(r->raft);

	return pos.index <= v.commit ||
	       (pos.index <= v.last.index && raft_term_at(r->raft, pos.index) == pos.term);
}

static struct repair_facts gather_repair_facts(
    const struct replica *r, const struct node *damaged, const struct raft_member *place)
{
	const struct raft_config *c = raft_config(r->raft);
	const struct node *member = node_find(r, place->incarnation);
	struct repair_facts f = {
		.keeps_log = damaged->keeps_log,
		.is_member = !place->listing.unstarted && bytes_equal(place->id, bytes_text(damaged->id)) &&
			     (damaged->stands_for == 0 || damaged->stands_for == place->incarnation),
		.runs_twice = member != NULL && member->connected,
		.role = raft_view(r->raft).leader == 0 ? JUDGE_HAS_NO_LEADER : JUDGE_FOLLOWS,
		.is_trusted_voter = r->quarantined == NULL && quorum_has(&c->quorum, r->identity.incarnation),
		.reaches_log = has_committed_entry(r, damaged->log_base),
		.voters_change = c->quorum.outgoing.count > 0,
		.voters = c->quorum.incoming.count,
	};

	if (raft_confirmed(r->raft, r->now))
		f.role = JUDGE_LEADS;
	for (size_t i = 0; i < f.voters; i++)
		f.sound_voters += c->quorum.incoming.ids[i] != place->incarnation &&
				  is_sound_since(r, c->quorum.incoming.ids[i], damaged->damaged_since);
	return f;
}

/* The last match is the later incarnation of a node that rejoins. Without peer URLs a member may have moved to another one's address. */
static const struct raft_member *find_damaged_place(
    const struct replica *r, const struct listed_members *all, const struct node *damaged)
{
	const struct raft_member *place = NULL;

	for (const struct raft_member *m = all->list; m < all->list + all->count; m++)
		if (raft_member_has_urls(m) ? node_at_member(r, m) == damaged
					    : bytes_equal(m->id, bytes_text(damaged->id)))
			place = m;
	return place;
}

static void tell_damaged_node(struct replica *r, const struct node *damaged)
{
	const struct listed_members all = listed_members_of(raft_config(r->raft));
	const struct raft_member *place = find_damaged_place(r, &all, damaged);
	struct buf why = { 0 }, peers = { 0 };
	enum repair_verdict verdict;
	struct repair_facts facts;

	if (place == NULL)
		return;
	facts = gather_repair_facts(r, damaged, place);
	if ((verdict = repair_verdict_of(&facts, &why)) == REPAIR_NO_VERDICT)
		return;
	for (const struct raft_member *m = all.list; m < all.list + all.count; m++)
		if (m != place && verdict == REPAIR_GRANTED)
			buf_printf(&peers, "%s%.*s", peers.size > 0 ? ", " : "", (int)m->peer.size,
			    (const char *)m->peer.data);
	wire_put_u8(&r->frame, PEER_SPARE);
	peer_spare_put(&r->frame, &(struct peer_spare){ .cluster = r->identity.cluster,
				      .incarnation = verdict == REPAIR_NO_MEMBER ? 0 : place->incarnation,
				      .objection = buf_bytes(&why),
				      .peers = buf_bytes(&peers),
				      .leaderless = facts.role != JUDGE_LEADS });
	send_frame(r, damaged->incarnation);
	buf_free(&why);
	buf_free(&peers);
}

void spare_tick(struct replica *r)
{
	const struct node *n;
	size_t i = 0;

	while ((n = node_next(r, &i)) != NULL)
		if (n->damaged_since.ns != 0 && n->reachable)
			tell_damaged_node(r, n);
}
