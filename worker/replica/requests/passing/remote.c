#include "worker/replica/requests/passing/remote.h"

#include <stdlib.h>

#include "common/net/flow.h"
#include "worker/replica/base/feature_level.h"
#include "worker/replica/base/lies.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/passing/forward.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/token_clock.h"
#include "worker/replica/requests/past/past_ask.h"
#include "worker/replica/requests/writes/proposal.h"
#include "worker/replica/requests/passing/relay.h"
#include "worker/replica/requests/request.h"
#include "worker/replica/requests/admin/transfer.h"
#include "worker/replica/requests/reads/read_asks.h"
#include "worker/replica/requests/writes/write_turns.h"

/* How far the answers that are queued for one node may exceed the limit for results, which only holds back reads. */
#define UNSENT_SLACK (128 * 1024 * 1024)

/* The last write that a node has forwarded to this leader, and the term in which it did. */
struct forwarder {
	uint64_t incarnation, start, term, number;
};

#define FORWARDERS_MAX (RAFT_MEMBERS_MAX * 2)

struct forwarders {
	struct forwarder list[FORWARDERS_MAX];
};

void remote_init(struct replica *r)
{
	r->forwarders = xcalloc(1, sizeof(*r->forwarders));
}

static struct forwarder *forwarder_of(struct replica *r, uint64_t incarnation)
{
	struct forwarder *list = r->forwarders->list, *oldest = &list[0];

	for (size_t i = 0; i < FORWARDERS_MAX; i++) {
		if (list[i].incarnation == incarnation)
			return &list[i];
		if (list[i].term < oldest->term)
			oldest = &list[i];
	}
	/* The list is larger than a cluster, so the node that has been silent for the most terms can be replaced. */
	*oldest = (struct forwarder){ .incarnation = incarnation };
	return oldest;
}

/* Has this leader seen the write before? Terms and numbers only rise while the origin runs. A repeated write may have
 * been proposed the first time, so it is dropped rather than refused: after a refusal the origin would try again, and
 * the write would be applied twice (D10). */
static bool is_repetition(const struct forwarder *f, uint64_t start, const struct peer_forward *m)
{
	if (start != f->start)
		return start < f->start; /* from before its restart: nobody waits for it */
	return m->term < f->term || (m->term == f->term && m->number <= f->number);
}

/* How long to work on a request that another node passed on. A tenth of its time is left for the way back: the other
 * node must receive a refusal before it answers "unknown" by itself. The message has a duration, not a time of day,
 * so clocks need not agree. 0: not said. */
static struct span time_here(const struct replica *r, uint32_t said_ms)
{
	struct span said = span_ms(said_ms), most = request_time_most(r);

	if (said_ms == 0 || said.ns > most.ns)
		said = most;
	return (struct span){ said.ns / 10 * 9 };
}

/* Why the leader must not propose this write now; ERR_OK if it may. */
static enum err check_proposal(const struct replica *r, const struct kv_command *c, struct span left)
{
	/* Only a member may name a principal. This error makes a node that has just been removed relay the write instead. */
	if (c->principal != 0 && !is_known_member(r, c->origin_incarnation))
		return ERR_NOT_LEADER;
	if (proposal_is_vain(r, left))
		return ERR_BUSY;
	if (r->disputed != 0)
		return ERR_DISPUTED;
	return level_lacks(r, c->txn) ? ERR_VERSION : ERR_OK;
}

void on_forward(struct replica *r, uint64_t from, const struct peer_forward *m)
{
	struct reader reader = reader_of(m->command);
	struct forwarder *f;
	struct kv_command c;
	struct raft_view v;
	struct span left;
	enum err e;

	if (r->raft == NULL || !kv_command_get(&reader, &c))
		return;
	if (c.txn.size > kv_limits(r->meta.level)->txn_bytes) {
		send_refuse(r, from, m->term, m->number, ERR_TOO_LARGE);
		return;
	}
	v = raft_view(r->raft);
	f = forwarder_of(r, from);
	if (is_repetition(f, c.origin_start, m))
		return;
	if (v.role != RAFT_LEADER || v.term != m->term) {
		/* This node may have led in an older term, before its restart, and have proposed the write then. Only
		 * a term that began after the restart can be refused for certain. */
		if (m->term > r->opened_at.term)
			send_refuse(r, from, m->term, m->number, ERR_NOT_LEADER);
		return;
	}
	/* Noted before the refusals below: a refused number is never used again. */
	*f = (struct forwarder){ from, c.origin_start, m->term, m->number };
	left = time_here(r, m->time_ms);
	e = check_proposal(r, &c, left);
	if (e != ERR_OK) {
		send_refuse(r, from, m->term, m->number, e);
		return;
	}
	e = write_turns_take_forwarded(r, from, m, flow_of_principal(c.principal, m->flow), left);
	if (e != ERR_OK)
		send_refuse(r, from, m->term, m->number, e);
}

/* A refusal by the leader has only an error code. This explains it to the client. */
static void answer_leaders_refusal(struct replica *r, struct pending *p, enum err e)
{
	struct buf text = { 0 };

	if (e == ERR_BUSY) {
		p->refused_by = LIMIT_LEADER_BACKLOG;
		buf_printf(&text, "%s", REFUSED_LATE);
	} else if (e == ERR_FULL) {
		p->refused_by = LIMIT_DISK_SPACE;
		buf_printf(&text,
		    "the disk of the leader, or of a majority of the nodes, lacks the room for this write: "
		    "see "
		    "free_bytes and free_mark in /v1/status of each node; delete keys, or free space on the "
		    "filesystem of the data directory%s",
		    proposal_hint_for_full(p));
	}
	answer_error(r, p, e, APPLIED_NO, buf_text(&text));
	buf_free(&text);
}

void on_refuse(struct replica *r, uint64_t from, const struct peer_refuse *m)
{
	struct pending *p = pending_find(r->pendings, m->number);
	enum err e = m->error < ERR_COUNT ? (enum err)m->error : ERR_BUSY;

	(void)from;
	if (p == NULL)
		r->refused_number = m->number;
	/* The refusal may be for an earlier attempt. */
	if (p == NULL || p->term != m->term)
		return;
	if (p->stage == STAGE_TRANSFER)
		transfer_refused(r, p, e);
	else if (p->stage == STAGE_WRITTEN && e == ERR_NOT_LEADER)
		pending_move(r->pendings, p, STAGE_ROUTE);
	else if (p->stage == STAGE_WRITTEN && e == ERR_VERSION)
		refuse_for_level(r, p);
	else if (p->stage == STAGE_WRITTEN)
		answer_leaders_refusal(r, p, e);
}

static bool is_passed_on(const struct peer_ask *m)
{
	switch ((enum request_kind)m->kind) {
	case REQUEST_WRITE:
	case REQUEST_READ:
	case REQUEST_TRANSFER:
	case REQUEST_CHANGE:
		return m->level <= LEVEL_STALE;
	case REQUEST_STATUS:
	case REQUEST_PROBE:
	case REQUEST_INSPECT:
	case REQUEST_BACKUP:
	case REQUEST_HOT:
	case REQUEST_PURGE:
	case REQUEST_DEFRAGMENT:
	case REQUEST_WATCH:
	case REQUEST_LOCK:
		break;
	}
	return false;
}

/* Has this request been received before? Only reads may be executed twice. */
static bool is_old_ask(struct node *a, const struct peer_ask *m)
{
	if (m->kind == REQUEST_READ)
		return false;
	if (a->asked_start == a->start && m->number <= a->asked)
		return true;
	a->asked_start = a->start;
	a->asked = m->number;
	return false;
}

/* Nothing was done for the request, so the other node may ask another member. */
static void refuse_ask(
    struct replica *r, const struct node *from, const struct peer_ask *m, enum err e, const char *what)
{
	char *text = xasprintf("the node to which the request was passed on %s", what);
	struct peer_tell answer = { .start = from->start,
		.number = m->number,
		.error = (uint16_t)e,
		.applied = APPLIED_NO,
		.text = bytes_text(text) };

	wire_put_u8(&r->frame, PEER_TELL);
	peer_tell_put(&r->frame, &answer);
	send_frame(r, from->incarnation);
	free(text);
}

void on_ask(struct replica *r, uint64_t from, const struct peer_ask *m)
{
	struct node *a = node_find(r, from);
	struct ipc_request q = { .kind = m->kind,
		.level = m->level,
		.time_ms = (uint32_t)span_to_ms(time_here(r, m->time_ms)),
		.min_revision = m->min_revision,
		.flow = m->flow,
		.credential = gate_believe(r, from, m->credential),
		.token = m->token,
		.operation = m->operation };
	struct pending *p;
	enum err e;

	/* No answer: to the other node the request looks lost. A repeated one may have been executed already, and an
	 * answer would be a guess. */
	if (a == NULL || !is_passed_on(m) || is_old_ask(a, m))
		return;
	/* Answers are queued without a limit, so a node that does not read them gets no more. */
	if (transport_unsent(r->env.transport, from) > r->o.result_bytes + UNSENT_SLACK) {
		lies_doubt(r, from, "ASK", "the sender does not read its answers");
		return;
	}
	if (m->relayed != 0 && !takes_part(r)) {
		refuse_ask(r, a, m, ERR_NOT_LEADER, "is no member of the cluster either");
		return;
	}
	token_clock_follow(r);
	if ((p = request_take(r, CLIENT_REMOTE, unused_number(r), &q, &e)) == NULL) {
		/* Without an answer the read would hold its place at the other node, usually until its time is over. */
		if (e == ERR_BUSY && m->kind == REQUEST_READ)
			refuse_ask(r, a, m, e, "is busy; repeat it later");
		return;
	}
	if (q.credential.size != m->credential.size)
		p->unvouched = blob_new(m->credential);
	p->remote = from;
	p->remote_start = a->start;
	p->id = m->number;
	p->relayed = m->relayed != 0;
	/* The sender takes this node for the leader. Asking another leader could lead in a circle. */
	p->last_resort = m->relayed == 0;
	/* Or it asks each member for the past, and a relayed question would come back to it. A member that is just being added has no
	 * state to answer from. */
	if (p->last_resort && p->kind == REQUEST_READ && !formation_passes_on(r) &&
	    (r->raft == NULL || relay_is_due(r, p)))
		answer_error(r, p, ERR_NOT_LEADER, APPLIED_NO, "");
}

/* May the request go to another node? A read always may; any other kind only if it was certainly not executed. */
static bool is_asked_elsewhere(const struct pending *p, const struct peer_tell *m)
{
	if (p->stage == STAGE_ASKED)
		return m->error == ERR_NOT_LEADER || m->error >= ERR_COUNT;
	return m->error == ERR_NOT_LEADER && m->applied == APPLIED_NO;
}

static void answer_as_told(struct replica *r, struct pending *p, const struct peer_tell *m)
{
	struct ipc_answer a = { .id = p->id, .revision = m->revision, .principal = m->principal };

	if (m->error == ERR_OK) {
		a.result = m->result;
	} else {
		a.error = m->error < ERR_COUNT ? m->error : ERR_INTERNAL;
		if (m->error == ERR_FOREIGN && relay_is_outside(r))
			a.error = ERR_UNVOUCHED;
		a.applied = m->applied == APPLIED_NO ? APPLIED_NO : APPLIED_UNKNOWN;
		a.revision = r->meta.revision;
		a.text = m->text;
	}
	answer_by(r, p, &a);
}

void on_tell(struct replica *r, uint64_t from, const struct peer_tell *m)
{
	struct pending *p = pending_find(r->pendings, m->number);

	read_asks_note_answer(r);
	/* The answer may be for an earlier run or attempt, or may have come too late. */
	if (p == NULL || (p->stage != STAGE_ASKED && p->stage != STAGE_PASSED))
		return;
	if (from != p->passed_to) {
		lies_refuse(r, from, "TELL", "another node was asked");
	} else if (m->error == ERR_OK && p->kind == REQUEST_READ) {
		if (read_asks_admit_result(r, p, m->result.size))
			past_answer(r, p, m->result, m->revision);
	} else if (!past_handle_error(r, p, (enum err)m->error)) {
		if (is_asked_elsewhere(p, m))
			pending_move(r->pendings, p, STAGE_ROUTE);
		else
			answer_as_told(r, p, m);
	}
}
