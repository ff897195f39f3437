#include "worker/replica/route.h"

#include "worker/replica/base/feature_level.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/membership.h"
#include "worker/replica/local.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/passing/forward.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/passing/lag.h"
#include "worker/replica/requests/past/past_ask.h"
#include "worker/replica/requests/writes/proposal.h"
#include "worker/replica/requests/passing/redirect.h"
#include "worker/replica/requests/passing/relay.h"
#include "worker/replica/requests/admin/transfer.h"
#include "worker/replica/requests/writes/write_turns.h"
#include "worker/replica/base/space.h"

static void route_write(struct replica *r, struct pending *p, const struct raft_view *v)
{
	/* The level may have risen since the request was admitted. */
	if (p->needs > level_now(r)) {
		refuse_for_level(r, p);
		return;
	}
	if (v->role != RAFT_LEADER && v->leader == 0)
		pending_move(r->pendings, p, STAGE_ROUTE);
	else
		write_turns_route(r, p, v);
}

/* Until a leader has committed an entry of its own term, it does not know the commit index (§6.4). The end of its log
 * is a safe substitute: everything committed lies before it (R1). */
static uint64_t known_commit(const struct replica *r, const struct raft_view *v)
{
	return raft_term_at(r->raft, v->commit) == v->term ? v->commit : v->last.index;
}

/* For a read that only the leader can answer. A node that took this one for the leader must find the right one itself. */
static void ask_leader(struct replica *r, struct pending *p, const struct raft_view *v)
{
	if (p->remote != 0 && !p->relayed)
		answer_error(r, p, ERR_NOT_LEADER, APPLIED_NO, "");
	else if (level_is_beyond(r, v->leader, p->needs))
		refuse_for_level(r, p);
	else if (v->leader != 0)
		forward_whole(r, p, v->leader, p->level, false);
	else
		pending_move(r->pendings, p, STAGE_ROUTE);
}

/* A read of level "leader", on the leader. */
static void route_to_leader(struct replica *r, struct pending *p, const struct raft_view *v)
{
	if (raft_confirmed(r->raft, r->now)) {
		p->index = known_commit(r, v);
		p->known = r->now;
		p->term = v->term;
		pending_move(r->pendings, p, STAGE_APPLIED);
	} else {
		pending_move(r->pendings, p, STAGE_ROUTE);
	}
}

/* Only a node that is alone answers reads from its empty state, which says nothing about a cluster that others may have. Other
 * nodes may also have a leader, so a transfer waits for them too. */
static void route_unformed(struct replica *r, struct pending *p)
{
	const enum formation_state state = formation_state(r);
	const bool founds = state == FORMATION_ALONE || state == FORMATION_LISTED;

	if (p->kind == REQUEST_TRANSFER && (state == FORMATION_ALONE || state == FORMATION_BARRED)) {
		answer_error(
		    r, p, ERR_CONFLICT, APPLIED_NO, "this node has not formed or joined a cluster yet");
	} else if (state == FORMATION_BARRED) {
		answer_error(r, p, ERR_FOREIGN, APPLIED_NO, r->formation_why);
	} else if (founds && p->kind == REQUEST_WRITE && space_of(r)->left != RAFT_SPACE_ENOUGH) {
		refuse_for_space(r, p);
	} else if (founds && (p->kind == REQUEST_WRITE || p->kind == REQUEST_CHANGE)) {
		formation_want(r);
		pending_move(r->pendings, p, STAGE_ROUTE);
	} else {
		pending_move(r->pendings, p, state == FORMATION_ALONE ? STAGE_APPLIED : STAGE_ROUTE);
	}
}

/* In a dispute nobody knows which state is right. A stale read claims only what this node holds, so it is still
 * answered (docs/decisions/0014). */
static bool is_disputed(const struct replica *r, const struct pending *p)
{
	return r->disputed != 0 &&
	       (p->kind == REQUEST_WRITE || (p->kind == REQUEST_READ && p->level != LEVEL_STALE));
}

static void route_read(struct replica *r, struct pending *p, const struct raft_view *v)
{
	/* Only a leader gets here with a lag. It has nobody to ask, and waits for its own state. */
	if (p->level == LEVEL_STALE && lag_now(r) != LAG_NONE)
		p->level = LEVEL_LINEARIZABLE;
	if (past_is_due(p)) {
		past_route(r, p, v);
	} else if (p->level == LEVEL_STALE) {
		p->known = r->now;
		pending_move(r->pendings, p, STAGE_APPLIED);
	} else if (v->role != RAFT_LEADER && (p->level == LEVEL_LEADER || p->timed)) {
		ask_leader(r, p, v);
	} else if (p->level == LEVEL_LEADER) {
		route_to_leader(r, p, v);
	} else {
		p->term = v->term;
		pending_move(r->pendings, p, STAGE_INDEX);
	}
}

static void route_local(struct replica *r, struct pending *p)
{
	if (!gate_passes(r, p))
		return;
	local_serve(r, p->kind, p->level, p->client, p->id, buf_bytes(&p->credential), p->deadline.end);
	pending_free(r->pendings, p);
}

static void route_one(struct replica *r, struct pending *p, const struct raft_view *v)
{
	if (p->kind != REQUEST_READ && p->kind != REQUEST_WRITE)
		wake_parts(r, WAKE_ALL);
	/* The order of these tests matters: a relayed request must not reach the branches that use this node's own
	 * state, and only a member has a raft core. */
	if (formation_holds(r, p->kind)) {
		pending_move(r->pendings, p, STAGE_ROUTE);
		return;
	}
	if (local_serves(p->kind)) {
		route_local(r, p);
		return;
	}
	if (formation_state(r) == FORMATION_BARRED_MEMBER) {
		answer_error(r, p, ERR_FOREIGN, APPLIED_NO, r->formation_why);
		return;
	}
	if (p->unvouched != NULL && !gate_admits_remote(r, p, relay_is_due(r, p)))
		return;
	if (!relay_is_due(r, p) && !gate_passes(r, p))
		return;
	if (p->leader_only && !redirect_may_go_on(r, p, v))
		return;
	if (is_disputed(r, p)) {
		answer_error(r, p, ERR_DISPUTED, APPLIED_NO, "");
		return;
	}
	if (relay_is_due(r, p))
		relay_route(r, p, v);
	else if (r->raft == NULL)
		route_unformed(r, p);
	else if (p->kind == REQUEST_TRANSFER)
		transfer_route(r, p, v);
	else if (p->kind == REQUEST_CHANGE)
		membership_route(r, p, v);
	else if (p->kind == REQUEST_WRITE)
		route_write(r, p, v);
	else
		route_read(r, p, v);
}

/* One question to raft for all reads that arrived since the last one. A read must not join a question that is already
 * under way: its answer may be older than the read (R4). */
static void ask_index(struct replica *r)
{
	struct pending *p;
	uint64_t number;

	if (pending_first(r->pendings, STAGE_INDEX) == NULL)
		return;
	number = unused_number(r);
	/* No leader is known. The reads stay where they are, and the next turn tries again. */
	if (raft_read(r->raft, number, r->now) != ERR_OK)
		return;
	while ((p = pending_first(r->pendings, STAGE_INDEX)) != NULL) {
		p->batch = number;
		p->asked = r->now;
		pending_move(r->pendings, p, STAGE_INDEXING);
	}
}

void route_new(struct replica *r)
{
	struct raft_view v = { 0 };
	struct pending *p;

	if (r->raft != NULL)
		v = raft_view(r->raft);
	while ((p = pending_first(r->pendings, STAGE_NEW)) != NULL)
		route_one(r, p, &v);
	if (takes_part(r))
		ask_index(r);
}
