#include "worker/replica/members/membership.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/report/log.h"
#include "common/ipc/member.h"
#include "worker/replica/base/feature_level.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/members/addresses.h"
#include "worker/replica/members/level_raise.h"
#include "worker/replica/members/removal.h"
#include "worker/replica/members/replace.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/gate.h"

#define DIAL_MS 2000

/* A change of members that the leader is working on. */
struct change_ask {
	/* The node that asked, its number for the request, and the leader's term. */
	uint64_t from, number, term;
	struct blob *what; /* a member_change */
	struct instant dial_until, until;
	/* Why the last attempt to reach the new node failed; owned; NULL: none has failed. */
	char *unanswered;
	/* Why the node at the address can't be added; static; NULL: no objection. */
	const char *refused;
};

struct membership {
	struct change_ask asks[NEWCOMERS_MAX];
	size_t ask_count;
	uint64_t config_seen; /* the index of the configuration for which peers were last dialed */
	struct raft_config config_sure; /* the last committed configuration that was handled */
	struct instant adopt_at, tell_gone_at;
};

void membership_init(struct replica *r)
{
	r->membership = xcalloc(1, sizeof(*r->membership));
}

/* ---- on the node that was asked by a client ---- */

static bool is_named(const struct raft_member *m, const struct member_change *c)
{
	return bytes_equal(m->id, c->id);
}

/* Is this the wanted address? `said`: in later configurations the leader may have replaced it by the one that the
 * node announces itself. */
static bool is_address(struct bytes is, struct bytes wanted, const char *said)
{
	return bytes_equal(is, wanted) || (said != NULL && bytes_equal(is, bytes_text(said)));
}

static bool is_member_there(const struct replica *r, const struct raft_config *config,
    const struct member_change *c, const struct pending *p)
{
	/* Only a later configuration can contain an announced address. */
	const struct node *a = config->index > p->index ? node_find(r, p->newcomer) : NULL;
	struct raft_member m;

	return p->newcomer != 0 && raft_config_has(config, p->newcomer) &&
	       raft_config_find(config, p->newcomer, &m) &&
	       is_address(m.peer, c->peer, a != NULL ? a->peer : NULL) &&
	       (c->http.size == 0 || is_address(m.http, c->http, a != NULL ? a->http : NULL)) &&
	       (!c->wait || (m.roles & RAFT_LEARNER) == 0);
}

static bool is_away(const struct raft_config *config, const struct member_change *c)
{
	struct raft_member m;

	for (size_t i = 0; i < config->count; i++)
		if (raft_config_find(config, config->members[i], &m) && is_named(&m, c))
			return false;
	return true;
}

static struct member_change change_of(const struct blob *data)
{
	struct reader r = reader_of(blob_bytes(data));
	struct member_change c = { 0 };

	member_change_get(&r, &c);
	return c;
}

static bool is_change_done(const struct replica *r, const struct pending *p)
{
	const struct raft_config *config = raft_config_committed(r->raft);
	struct member_change c = change_of(p->data);

	if (config->index < p->index)
		return false; /* this node lags */
	if (c.kind == MEMBER_REMOVE)
		return is_away(config, &c);
	return is_member_there(r, config, &c, p);
}

static void ask_leader_for_change(struct replica *r, struct pending *p, const struct raft_view *v)
{
	int64_t left_ms = span_to_ms(instant_between(r->now, p->deadline));
	struct peer_change m = { v->term, p->number, (uint32_t)(left_ms > 0 ? left_ms : 0),
		blob_bytes(p->data), gate_vouch(r, p) };

	wire_put_u8(&r->frame, PEER_CHANGE);
	peer_change_put(&r->frame, &m);
	p->term = v->term;
	pending_move(r->pendings, p, send_frame(r, v->leader) ? STAGE_CHANGING : STAGE_ROUTE);
}

static enum err take_change(
    struct replica *r, uint64_t from, uint64_t number, struct bytes what, struct instant until);

void membership_route(struct replica *r, struct pending *p, const struct raft_view *v)
{
	enum err e;

	if (v->leader == 0) {
		pending_move(r->pendings, p, STAGE_ROUTE);
	} else if (p->newcomer != 0 && is_change_done(r, p)) {
		answer_status(r, p);
	} else if (v->role != RAFT_LEADER) {
		ask_leader_for_change(r, p, v);
	} else if ((e = take_change(
			r, r->identity.incarnation, p->number, blob_bytes(p->data), p->deadline)) != ERR_OK) {
		answer_error(r, p, e, APPLIED_NO, "too many changes of members are waiting; repeat it later");
	} else {
		p->term = v->term;
		pending_move(r->pendings, p, STAGE_CHANGING);
	}
}

/* The leader of an earlier term may have lost the request. It is sent again; a change that was made already is not
 * made twice. */
static void look_at_changing(struct replica *r)
{
	struct pending *p, *next;
	uint64_t term = raft_view(r->raft).term;

	for (p = pending_first(r->pendings, STAGE_CHANGING); p != NULL; p = next) {
		next = TAILQ_NEXT(p, in_stage);
		if (p->accepted && is_change_done(r, p))
			answer_status(r, p);
		else if (p->term < term) {
			p->told_before = true;
			pending_move(r->pendings, p, STAGE_ROUTE);
		}
	}
}

static void take_change_answer(struct replica *r, const struct peer_changed *m)
{
	struct pending *p = pending_find(r->pendings, m->number);
	enum err e = m->error < ERR_COUNT ? (enum err)m->error : ERR_BUSY;
	char *text;

	if (p == NULL || p->stage != STAGE_CHANGING || p->term != m->term)
		return;
	if (e == ERR_OK) {
		p->newcomer = m->incarnation;
		p->index = m->index;
		p->accepted = true;
	} else if (e == ERR_NOT_LEADER) {
		pending_move(r->pendings, p, STAGE_ROUTE);
	} else if (e == ERR_NOT_FOUND && p->told_before) {
		answer_status(r, p); /* an earlier leader had removed it */
	} else {
		text = bytes_dup_text(m->text);
		answer_error(r, p, e, p->told_before ? APPLIED_UNKNOWN : APPLIED_NO, text);
		free(text);
	}
}

void on_changed(struct replica *r, uint64_t from, const struct peer_changed *m)
{
	(void)from;
	if (r->raft != NULL)
		take_change_answer(r, m);
}

/* ---- on the leader ---- */

static enum err take_change(
    struct replica *r, uint64_t from, uint64_t number, struct bytes what, struct instant until)
{
	/* The answer must arrive before the asking node gives up. */
	struct span timeout = { instant_between(r->now, until).ns / 10 * 9 };
	struct change_ask *a;

	if (r->membership->ask_count == NEWCOMERS_MAX)
		return ERR_BUSY;
	a = &r->membership->asks[r->membership->ask_count++];
	*a = (struct change_ask){ .from = from,
		.number = number,
		.term = raft_view(r->raft).term,
		.what = blob_new(what),
		.until = instant_add(r->now, timeout) };
	a->dial_until = instant_least(a->until, instant_add(r->now, span_ms(DIAL_MS)));
	r->peers_due = true;
	return ERR_OK;
}

static void answer_change(struct replica *r, const struct change_ask *a, const struct peer_changed *what)
{
	struct peer_changed m = *what;

	m.term = a->term;
	m.number = a->number;

	/* A client of this node has asked for the change. */
	if (a->from == r->identity.incarnation) {
		take_change_answer(r, &m);
		return;
	}
	wire_put_u8(&r->frame, PEER_CHANGED);
	peer_changed_put(&r->frame, &m);
	send_frame(r, a->from);
}

_Static_assert(RAFT_MEMBERS_MAX == 32 && NEWCOMERS_MAX == 16, "the sentences below");

static const char *explain_refusal(enum err e, enum member_kind kind)
{
	switch ((int)e) {
	case ERR_NOT_FOUND:
		return "the cluster has no member of this id";
	case ERR_CONFLICT:
		return kind == MEMBER_REMOVE
			   ? "the last voter cannot be removed"
			   : "the node at that address is a member already, under another id";
	case ERR_TOO_LARGE:
		return "the cluster has 32 members, which is the limit; remove one first";
	case ERR_BUSY:
		return "16 changes of members are waiting for the leader, which is the limit; repeat it "
		       "later";
	case ERR_UNREACHABLE:
		return "the node to be added does not answer at its peer address";
	}
	return "";
}

void on_change(struct replica *r, uint64_t from, const struct peer_change *m)
{
	struct change_ask refused = { .from = from, .number = m->number, .term = m->term };
	struct reader reader = reader_of(m->what);
	struct member_change c;
	struct raft_view v;
	enum err e;

	if (!member_change_get(&reader, &c) || r->raft == NULL)
		return;
	v = raft_view(r->raft);
	e = v.role == RAFT_LEADER && v.term == m->term ? gate_check_admin(r, from, m->credential)
						       : ERR_NOT_LEADER;
	if (e == ERR_OK)
		e = take_change(r, from, m->number, m->what, instant_add(r->now, span_ms(m->time_ms)));
	if (e != ERR_OK)
		answer_change(r, &refused,
		    &(struct peer_changed){ .error = (uint16_t)e,
			.text = bytes_text(explain_refusal(e, (enum member_kind)c.kind)) });
}

void membership_refused(struct replica *r, struct bytes address, const char *why)
{
	for (size_t i = 0; i < r->membership->ask_count; i++) {
		struct member_change c = change_of(r->membership->asks[i].what);

		if (bytes_equal(c.peer, address))
			r->membership->asks[i].refused = why;
	}
}

void membership_unanswered(struct replica *r, struct bytes address, const char *why)
{
	for (size_t i = 0; i < r->membership->ask_count; i++) {
		struct member_change c = change_of(r->membership->asks[i].what);

		if (!bytes_equal(c.peer, address))
			continue;
		free(r->membership->asks[i].unanswered);
		r->membership->asks[i].unanswered = xstrdup(why);
	}
}

static void free_change(struct change_ask *a)
{
	blob_unref(a->what);
	free(a->unanswered);
}

/* Returns the rest of a sentence whose subject is the node at the dialed address; NULL if it may be added. */
static const char *find_address_objection(
    const struct change_ask *a, const struct member_change *c, const struct node *there)
{
	if (a->refused != NULL && there == NULL)
		return a->refused;
	if (there != NULL && c->id.size > 0 && !bytes_equal(bytes_text(there->id), c->id))
		return "has another id";
	return NULL;
}

static void warn_of_replacement(const struct replica *r, const struct raft_member *m)
{
	const struct raft_config *config = raft_config(r->raft);
	struct raft_member old;

	for (size_t i = 0; i < config->count; i++)
		if (raft_config_find(config, config->members[i], &old) && bytes_equal(old.id, m->id) &&
		    old.incarnation != m->incarnation)
			log_warnx("node %.*s is REPLACED: incarnation %016" PRIx64 " at %.*s by %016" PRIx64
				  " at %.*s; when the new one has caught up, the old one is removed and "
				  "cannot come back",
			    (int)m->id.size, (const char *)m->id.data, old.incarnation, (int)old.peer.size,
			    (const char *)old.peer.data, m->incarnation, (int)m->peer.size,
			    (const char *)m->peer.data);
}

static enum err propose_addition(
    struct replica *r, const struct member_change *c, const struct node *a, struct raft_pos *pos)
{
	struct raft_member m = { .incarnation = a->incarnation,
		.id = bytes_text(a->id),
		.peer = c->peer,
		.http = c->http.size > 0 ? c->http : bytes_text(a->http),
		/* An HTTP address that only the operator knows has no start counter (addresses.c). */
		.start = c->http.size == 0 || bytes_equal(c->http, bytes_text(a->http)) ? a->start : 0,
		.level = a->level };
	enum err e = raft_change(r->raft, RAFT_ADD, &m, r->now, pos);

	if (e == ERR_OK)
		warn_of_replacement(r, &m);
	return e;
}

/* Explains why the change is refused, as a whole sentence that the caller frees; NULL if there is no objection. */
static char *find_objection(const struct replica *r, const struct change_ask *a,
    const struct member_change *c, const struct node *there, enum err *e)
{
	const char *why = find_address_objection(a, c, there);
	char *text;

	*e = ERR_CONFLICT;
	if (why != NULL)
		return xasprintf("the node at that address %s", why);
	if (there != NULL &&
	    (there->removed || raft_config_is_gone(raft_config(r->raft), there->incarnation)))
		return xasprintf("the node %s at that address was removed from this cluster: stop it, empty "
				 "its data directory, and start it with --join or add it again",
		    there->id);
	if (there != NULL && there->level < level_now(r))
		return xasprintf("the node %s at that address runs %s, which does not know feature level %u "
				 "of this cluster: upgrade it first",
		    there->id, there->build, level_now(r));
	if (there == NULL || (text = replace_objection(r, c, there)) == NULL)
		return NULL;
	*e = ERR_ID_IN_USE;
	return text;
}

static enum err carry_out_change(struct replica *r, const struct change_ask *a, const struct member_change *c,
    const struct node *there, struct raft_pos *pos, char **why)
{
	struct raft_member named = { .id = c->id };
	enum err e;

	if (c->kind == MEMBER_REMOVE)
		return raft_change(r->raft, RAFT_REMOVE, &named, r->now, pos);
	if ((*why = find_objection(r, a, c, there, &e)) != NULL)
		return e;
	if (there != NULL)
		return propose_addition(r, c, there, pos);
	*why = xasprintf("%s, %.*s: %s", explain_refusal(ERR_UNREACHABLE, MEMBER_ADD), (int)c->peer.size,
	    (const char *)c->peer.data,
	    a->unanswered != NULL
		? a->unanswered
		: "no node answered there in time; is it a peer address, and not an HTTP address?");
	return ERR_UNREACHABLE;
}

/* Is the new node this leader? It can be, if a request is repeated after the new member has been elected. */
static bool is_myself(const struct replica *r, const struct member_change *c)
{
	return c->kind == MEMBER_ADD && bytes_equal(c->peer, bytes_text(r->o.peer)) &&
	       (c->id.size == 0 || bytes_equal(c->id, bytes_text(r->identity.id)));
}

/* Returns the node that is to be added; NULL if it isn't known yet. */
static const struct node *newcomer_of(
    const struct replica *r, const struct member_change *c, struct node *myself)
{
	if (c->kind != MEMBER_ADD)
		return NULL;
	if (!is_myself(r, c))
		return node_at(r, c->peer);
	*myself = (struct node){ .incarnation = r->identity.incarnation,
		.start = r->identity.start,
		.level = r->o.level_most,
		.id = r->identity.id,
		.http = (char *)r->o.http,
		.build = (char *)r->o.build };
	return myself;
}

/* Returns false if the change must wait. */
static bool work_on_change(struct replica *r, const struct change_ask *a)
{
	struct member_change c = change_of(a->what);
	struct node myself;
	const struct node *there = newcomer_of(r, &c, &myself);
	struct raft_view v = raft_view(r->raft);
	struct raft_pos pos = { 0 };
	struct peer_changed m = { .incarnation = there != NULL ? there->incarnation : 0 };
	char *why = NULL;
	enum err e;

	e = v.role == RAFT_LEADER && v.term == a->term ? carry_out_change(r, a, &c, there, &pos, &why)
						       : ERR_NOT_LEADER;
	if ((e == ERR_CHANGING && !instant_passed(a->until, r->now)) ||
	    (e == ERR_UNREACHABLE && !instant_passed(a->dial_until, r->now))) {
		/* Both are usually over in a moment: another change is being committed, or the new node has not
		 * answered yet. */
		free(why);
		return false;
	}
	m.error = (uint16_t)e;
	m.index = pos.index;
	m.text = bytes_text(why != NULL ? why : explain_refusal(e, (enum member_kind)c.kind));
	answer_change(r, a, &m);
	free(why);
	return true;
}

static void work_on_changes(struct replica *r)
{
	size_t kept = 0, before = r->membership->ask_count;

	for (size_t i = 0; i < r->membership->ask_count; i++)
		if (work_on_change(r, &r->membership->asks[i]))
			free_change(&r->membership->asks[i]);
		else
			r->membership->asks[kept++] = r->membership->asks[i];
	r->membership->ask_count = kept;
	if (kept < before)
		r->peers_due = true;
}

/* Tells members without a cluster that they were added. This is repeated until they say in their hello that they
 * belong to it, because the message may be lost. */
static void adopt_newcomers(struct replica *r)
{
	const struct raft_config *config = raft_config_committed(r->raft);
	struct peer_adopt m = { r->identity.cluster, blob_bytes(r->identity.founding) };

	for (size_t i = 0; i < config->count; i++) {
		const struct node *a = node_find(r, config->members[i]);

		if (a == NULL || !a->reachable || a->cluster != 0)
			continue;
		wire_put_u8(&r->frame, PEER_ADOPT);
		peer_adopt_put(&r->frame, &m);
		send_frame(r, a->incarnation);
	}
}

size_t membership_newcomers(const struct replica *r, struct bytes *addresses)
{
	size_t count = 0;

	for (size_t i = 0; i < r->membership->ask_count; i++) {
		struct member_change c = change_of(r->membership->asks[i].what);

		if (c.kind == MEMBER_ADD)
			addresses[count++] = c.peer;
	}
	return count;
}

/* ---- on every node ---- */

static void tell_difference(const struct raft_config *was, const struct raft_config *is)
{
	struct raft_member m, old;

	for (size_t i = 0; i < is->count; i++) {
		bool known = raft_config_find(was, is->members[i], &old) && old.roles != RAFT_GONE;

		if (!raft_config_find(is, is->members[i], &m) || (known && old.roles == m.roles))
			continue;
		log_info("member %.*s at %.*s is a %s incarnation=%016" PRIx64 " index=%" PRIu64,
		    (int)m.id.size, (const char *)m.id.data, (int)m.peer.size, (const char *)m.peer.data,
		    m.roles & RAFT_LEARNER ? "learner" : "voter", m.incarnation, is->index);
	}
	for (size_t i = 0; i < was->count; i++)
		if (!raft_config_has(is, was->members[i]) && raft_config_find(was, was->members[i], &old))
			log_info("member %.*s at %.*s was removed incarnation=%016" PRIx64 " index=%" PRIu64,
			    (int)old.id.size, (const char *)old.id.data, (int)old.peer.size,
			    (const char *)old.peer.data, old.incarnation, is->index);
}

/* Handles a new committed configuration. Joint ones are skipped, because the leader soon replaces them by a final
 * one. */
static void take_over_config(struct replica *r, const struct raft_config *c)
{
	if (r->membership->config_sure.data != NULL)
		tell_difference(&r->membership->config_sure, c);
	raft_config_free(&r->membership->config_sure);
	r->membership->config_sure = *c;
	blob_ref(r->membership->config_sure.data);
	r->peers_due = true;
	if (raft_config_is_gone(c, r->identity.incarnation))
		removal_leave(r, c->index);
	removal_tell_all(r);
}

void membership_turn(struct replica *r)
{
	const struct raft_config *now = raft_config(r->raft), *sure = raft_config_committed(r->raft);

	if (now->index != r->membership->config_seen) {
		r->membership->config_seen = now->index;
		r->peers_due = true;
	}
	if (sure->index != r->membership->config_sure.index && sure->quorum.outgoing.count == 0)
		take_over_config(r, sure);
	work_on_changes(r);
	look_at_changing(r);
}

void membership_tick(struct replica *r)
{
	if (!instant_passed(r->membership->adopt_at, r->now))
		return;
	r->membership->adopt_at = instant_add(r->now, r->o.heartbeat);
	addresses_tick(r);
	if (raft_view(r->raft).role != RAFT_LEADER)
		return;
	adopt_newcomers(r);
	if (instant_passed(r->membership->tell_gone_at, r->now)) {
		r->membership->tell_gone_at = instant_add(r->now, r->o.election);
		removal_tick(r);
	}
	addresses_follow(r);
	level_raise_tick(r);
}

void membership_fini(struct replica *r)
{
	for (size_t i = 0; i < r->membership->ask_count; i++)
		free_change(&r->membership->asks[i]);
	raft_config_free(&r->membership->config_sure);
	free(r->membership);
}
