#include "worker/replica/requests/admin/transfer.h"

#include <inttypes.h>

#include "common/report/log.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/passing/forward.h"
#include "worker/replica/requests/gate.h"

static bool is_asked_for(const struct pending *p, const struct raft_member *leader)
{
	return bytes_equal(leader->id, blob_bytes(p->data));
}

static bool find_leader_member(const struct replica *r, uint64_t leader, struct raft_member *out)
{
	return leader != 0 && raft_config_find(raft_config(r->raft), leader, out);
}

static const char *explain_transfer(enum err e)
{
	switch ((int)e) {
	case ERR_NOT_FOUND:
		return "the cluster has no member of this id";
	case ERR_CONFLICT:
		return "there is no such other voter that could lead";
	case ERR_BUSY:
		return "leadership is being handed over already";
	}
	return "";
}

/* On the leader. */
static enum err transfer_to(struct replica *r, struct bytes id)
{
	const struct raft_config *c = raft_config(r->raft);
	uint64_t target = 0;
	struct raft_member m;
	enum err e;

	for (size_t i = 0; i < c->count && id.size > 0 && target == 0; i++)
		if (raft_config_find(c, c->members[i], &m) && bytes_equal(m.id, id))
			target = c->members[i];
	if (id.size > 0 && target == 0)
		return ERR_NOT_FOUND;
	e = raft_transfer(r->raft, target, r->now);
	if (e == ERR_OK) {
		log_info("transferring leadership on request to=%.*s", id.size > 0 ? (int)id.size : 7,
		    id.size > 0 ? (const char *)id.data : "anybody");
		r->transfer_asked = r->now;
	}
	/* The member exists, but it can't lead. */
	return e == ERR_NOT_FOUND ? ERR_CONFLICT : e;
}

static bool send_transfer(struct replica *r, uint64_t leader, const struct peer_transfer *m)
{
	wire_put_u8(&r->frame, PEER_TRANSFER);
	peer_transfer_put(&r->frame, m);
	return send_frame(r, leader);
}

uint64_t transfer_claim(struct replica *r, struct bytes unreached)
{
	const struct raft_view v = raft_view(r->raft);
	const struct peer_transfer m = { v.term, unused_number(r), bytes_text(r->identity.id),
		CREDENTIAL_OF_NODE, unreached };

	send_transfer(r, v.leader, &m);
	return m.number;
}

/* Such a member would be left without a leader, and so would its clients. */
static bool hears_unreached(const struct replica *r, struct bytes unreached)
{
	struct raft_peer_view peer;

	for (struct reader list = reader_of(unreached); list.left >= sizeof(uint64_t);)
		if (raft_peer_view(r->raft, wire_get_u64(&list), &peer) && peer.answered &&
		    !instant_passed(instant_add(peer.heard, r->o.election), r->now))
			return true;
	return false;
}

static void ask_leader_to_transfer(struct replica *r, struct pending *p, const struct raft_view *v)
{
	struct peer_transfer m = { v->term, p->number, blob_bytes(p->data), gate_vouch(r, p), { 0 } };

	p->term = v->term;
	pending_move(r->pendings, p, send_transfer(r, v->leader, &m) ? STAGE_TRANSFER : STAGE_ROUTE);
}

void transfer_route(struct replica *r, struct pending *p, const struct raft_view *v)
{
	struct raft_member leader;
	enum err e;

	if (!find_leader_member(r, v->leader, &leader) ||
	    (v->role == RAFT_LEADER && r->quarantined != NULL)) {
		pending_move(r->pendings, p, STAGE_ROUTE);
	} else if (is_asked_for(p, &leader)) {
		answer_status(r, p);
	} else if (v->role != RAFT_LEADER) {
		ask_leader_to_transfer(r, p, v);
	} else if ((e = transfer_to(r, blob_bytes(p->data))) != ERR_OK) {
		answer_error(r, p, e, APPLIED_NO, explain_transfer(e));
	} else {
		p->term = v->term;
		pending_move(r->pendings, p, STAGE_TRANSFER);
	}
}

void transfer_leader_changed(struct replica *r)
{
	struct raft_view v = raft_view(r->raft);
	struct pending *p, *next;
	struct raft_member leader;

	if (!find_leader_member(r, v.leader, &leader))
		return;
	for (p = pending_first(r->pendings, STAGE_TRANSFER); p != NULL; p = next) {
		next = TAILQ_NEXT(p, in_stage);
		/* Nobody has been elected since the request. */
		if (v.term <= p->term)
			continue;
		if (blob_bytes(p->data).size == 0 || is_asked_for(p, &leader))
			answer_status(r, p);
		else
			answer_error(r, p, ERR_LOST, APPLIED_NO, "another node was elected instead");
	}
}

void on_transfer(struct replica *r, uint64_t from, const struct peer_transfer *m)
{
	struct raft_view v;
	enum err e;

	if (r->raft == NULL)
		return;
	v = raft_view(r->raft);
	e = v.role == RAFT_LEADER && v.term == m->term ? gate_check_admin(r, from, m->credential)
						       : ERR_NOT_LEADER;
	if (e == ERR_OK && hears_unreached(r, m->unreached)) {
		log_warnx(
		    "not transferring leadership, because %.*s cannot reach a member that this node can "
		    "reach; check the network between them",
		    (int)m->id.size, (const char *)m->id.data);
		e = ERR_CONFLICT;
	}
	if (e != ERR_OK || (e = transfer_to(r, m->id)) != ERR_OK)
		send_refuse(r, from, m->term, m->number, e);
}

void transfer_refused(struct replica *r, struct pending *p, enum err e)
{
	if (e == ERR_NOT_LEADER)
		pending_move(r->pendings, p, STAGE_ROUTE);
	else
		answer_error(r, p, e, APPLIED_NO, explain_transfer(e));
}
