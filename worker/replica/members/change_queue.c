#include "worker/replica/members/change_queue.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "worker/replica/base/feature_level.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/members/change_request.h"
#include "worker/replica/members/listed_changes.h"
#include "worker/replica/members/replace.h"
#include "worker/replica/requests/gate.h"

/* How long a new node has to answer the leader's dial. */
#define DIAL_MS 2000

/* A change of members that the leader is working on. */
struct change_ask {
	/* The node that asked, its number for the request, and the leader's term. */
	uint64_t from, number, term;
	struct blob *what; /* a member_change */
	struct instant dial_until, until;
	/* Why the last attempt to reach the new node failed; owned; NULL: none has failed. */
	char *unanswered;
	/* Why the node at the address can't be added; owned; NULL: no objection. */
	char *refused;
	/* The incarnation and the start counter of the node that last answered at the address; 0: none has. */
	uint64_t answered, answered_start;
};

struct change_queue {
	struct change_ask asks[NEWCOMERS_MAX]; /* in the order of their arrival */
	size_t count;
};

void change_queue_init(struct replica *r)
{
	r->change_queue = xcalloc(1, sizeof(*r->change_queue));
}

static void free_change(struct change_ask *a)
{
	blob_unref(a->what);
	free(a->unanswered);
	free(a->refused);
}

void change_queue_fini(struct replica *r)
{
	for (size_t i = 0; i < r->change_queue->count; i++)
		free_change(&r->change_queue->asks[i]);
}

enum err change_queue_add(
    struct replica *r, uint64_t from, uint64_t number, struct bytes what, struct instant until)
{
	/* The answer must arrive before the asking node gives up. */
	struct span timeout = { instant_between(r->now, until).ns / 10 * 9 };
	struct change_ask *a;

	if (r->change_queue->count == NEWCOMERS_MAX)
		return ERR_BUSY;
	a = &r->change_queue->asks[r->change_queue->count++];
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
		on_changed(r, a->from, &m);
		return;
	}
	wire_put_u8(&r->frame, PEER_CHANGED);
	peer_changed_put(&r->frame, &m);
	send_frame(r, a->from);
}

_Static_assert(RAFT_MEMBERS_MAX == 32 && NEWCOMERS_MAX == 16, "explain_refusal() names both limits");

static const char *explain_refusal(enum err e, enum member_kind kind)
{
	switch (e) {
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
	default:
		return "";
	}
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
		e = change_queue_add(r, from, m->number, m->what, instant_add(r->now, span_ms(m->time_ms)));
	if (e != ERR_OK)
		answer_change(r, &refused,
		    &(struct peer_changed){ .error = (uint16_t)e,
			.text = bytes_text(explain_refusal(e, (enum member_kind)c.kind)) });
}

void change_queue_refused(struct replica *r, struct bytes address, const char *why)
{
	for (size_t i = 0; i < r->change_queue->count; i++) {
		struct member_change c = change_request_decode(r->change_queue->asks[i].what);

		if (!bytes_equal(c.peer, address))
			continue;
		free(r->change_queue->asks[i].refused);
		r->change_queue->asks[i].refused = xstrdup(why);
	}
}

void change_queue_unanswered(struct replica *r, struct bytes address, const char *why)
{
	for (size_t i = 0; i < r->change_queue->count; i++) {
		struct member_change c = change_request_decode(r->change_queue->asks[i].what);

		if (!bytes_equal(c.peer, address))
			continue;
		free(r->change_queue->asks[i].unanswered);
		r->change_queue->asks[i].unanswered = xstrdup(why);
	}
}

/* Returns the rest of a sentence whose subject is the node at the dialed address; NULL if it may be added. */
static const char *find_address_objection(
    const struct change_ask *a, const struct member_change *c, const struct node *there)
{
	if (a->refused != NULL && there == NULL)
		return a->refused;
	if (there != NULL && c->id.size > 0 && !bytes_equal(bytes_text(there->id), c->id))
		return "has a different id";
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
				  " at %.*s; once the new one has caught up, the old one will be removed and "
				  "cannot rejoin",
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
	enum err e = raft_change(r->raft, c->learner ? RAFT_ADD_LEARNER : RAFT_ADD, &m, r->now, pos);

	if (e == ERR_OK)
		warn_of_replacement(r, &m);
	/* If the addition has just been proposed, this waits for it, and both are tried again. */
	if (e == ERR_OK && c->wait && raft_config_find(raft_config(r->raft), a->incarnation, &m) &&
	    m.roles == RAFT_LEARNER)
		return raft_change(r->raft, RAFT_PROMOTE, &m, r->now, pos);
	return e;
}

static bool is_name_of_voter(const struct replica *r, const char *name)
{
	const struct listed_members all = listed_members_of(raft_config(r->raft));

	for (size_t i = 0; i < all.count; i++)
		if (all.list[i].roles != RAFT_LEARNER && bytes_equal(all.list[i].id, bytes_text(name)))
			return true;
	return false;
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
				 "its data directory, and start it with %s or add it again",
		    there->id, join_flag(r));
	if (there != NULL && c->learner && is_name_of_voter(r, there->id))
		return xasprintf(
		    "the member %s is a voter, or about to be one: to make it a learner, remove it first",
		    there->id);
	if (there != NULL && there->level < level_now(r))
		return xasprintf(
		    "the node %s at that address runs %s, which does not support feature level %u "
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

	if (c->member_id != 0)
		return listed_change_propose(r, c, pos);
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
		: "no node responded in time; is it a peer address rather than an HTTP address?");
	return ERR_UNREACHABLE;
}

/* Is the new node this leader? It can be, if a request is repeated after the new member has been elected. */
static bool is_myself(const struct replica *r, const struct member_change *c)
{
	return c->kind == MEMBER_ADD && bytes_equal(c->peer, bytes_text(r->o.peer)) &&
	       (c->id.size == 0 || bytes_equal(c->id, bytes_text(r->identity.id)));
}

/* While the change waits, the connection may move to the address that the node announces. Its answer at this one still counts. */
static const struct node *find_answered(const struct replica *r, struct change_ask *a, struct bytes address)
{
	const struct node *n = node_at(r, address);

	if (n != NULL) {
		a->answered = n->incarnation;
		a->answered_start = n->start;
	}
	n = node_find(r, a->answered);
	return n != NULL && n->reachable && n->start == a->answered_start ? n : NULL;
}

/* Returns the node that is to be added; NULL if it isn't known yet. */
static const struct node *newcomer_of(
    const struct replica *r, struct change_ask *a, const struct member_change *c, struct node *myself)
{
	const struct node *there = c->kind == MEMBER_ADD ? find_answered(r, a, c->peer) : NULL;

	/* The incarnation in a damaged node's hello only stands in for it. */
	if (c->kind != MEMBER_ADD || !is_myself(r, c))
		return there != NULL && there->damaged_since.ns == 0 ? there : NULL;
	*myself = node_of_self(r);
	return myself;
}

/* Returns false if the change must wait. */
static bool work_on_change(struct replica *r, struct change_ask *a)
{
	struct member_change c = change_request_decode(a->what);
	struct node myself;
	const struct node *there = newcomer_of(r, a, &c, &myself);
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
	if (e == ERR_CHANGING && why == NULL && raft_may_change(r->raft))
		why = xstrdup("this change needs a voter that is behind, or whose disk hangs or is full; see "
			      "holdfastctl doctor");
	m.error = (uint16_t)e;
	m.index = pos.index;
	m.text = bytes_text(why != NULL ? why : explain_refusal(e, (enum member_kind)c.kind));
	answer_change(r, a, &m);
	free(why);
	return true;
}

void change_queue_turn(struct replica *r)
{
	size_t kept = 0, before = r->change_queue->count;

	for (size_t i = 0; i < r->change_queue->count; i++)
		if (work_on_change(r, &r->change_queue->asks[i]))
			free_change(&r->change_queue->asks[i]);
		else
			r->change_queue->asks[kept++] = r->change_queue->asks[i];
	r->change_queue->count = kept;
	if (kept < before)
		r->peers_due = true;
}

size_t change_queue_newcomers(const struct replica *r, struct bytes *addresses)
{
	size_t count = 0;

	for (size_t i = 0; i < r->change_queue->count; i++) {
		struct member_change c = change_request_decode(r->change_queue->asks[i].what);

		if (c.kind == MEMBER_ADD)
			addresses[count++] = c.peer;
	}
	return count;
}

size_t change_queue_count(const struct replica *r)
{
	return r->change_queue->count;
}
