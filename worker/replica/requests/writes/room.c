#include "worker/replica/requests/writes/room.h"

#include <string.h>
#include <sys/param.h>

#include "worker/replica/state/state.h"
#include "worker/replica/base/space.h"
#include "worker/replica/requests/writes/charges.h"

/* After a write that frees space, a checkpoint and the collector take about this long to give back what it has used. */
#define FREEING_MS 2000
/* Remembered answers may take this share of a checkpoint from the reserve. */
#define ANSWERS_SHARE 4

/* What the leader knows of a member, in this term. */
struct member_room {
	uint64_t incarnation;
	bool has_reported;
	struct peer_room report;
	uint64_t own_write; /* the index of the last write that came in at this member */
};

struct room {
	struct charges charges;
	uint64_t term; /* of `members` and `adding` */
	struct member_room members[RAFT_MEMBERS_MAX];
	size_t count;
	uint64_t adding; /* no entry after this index adds to the state */
	struct instant freeing_until;
	int64_t answers_base; /* r->token_growth before the writes from the reserve */
	uint64_t answer_bytes,
	    answers_index; /* at least what those under way will add, and the index of the last one */
	/* What a majority has, as of `charges.total` == `majority_total`. It is valid until a report or one of `basis` changes. */
	bool knows_majority;
	struct room_basis {
		uint64_t config, looks;
		uint64_t following; /* a bit for each member */
	} basis;
	struct space_room measured, left;
	uint64_t majority_total;
	/* The measurement and the leader of the last report. */
	uint64_t reported_looks, reported_leader, reported_term;
};

void room_init(struct replica *r)
{
	r->room = xcalloc(1, sizeof(*r->room));
	charges_init(&r->room->charges, space_checkpoint_bytes(r->o.segment_bytes) / 16);
}

/* --- the members --- */

static void follow_room_term(struct replica *r)
{
	struct raft_view v = raft_view(r->raft);

	if (r->room->term == v.term)
		return;
	r->room->term = v.term;
	r->room->count = 0;
	r->room->adding = r->room->charges.last.index;
	r->room->answers_base = r->token_growth;
	r->room->answers_index = 0;
	r->room->knows_majority = false;
}

/* `id` is in the configuration, so the list has a place for it: a free one, or that of a former member. */
static struct member_room *member_room_of(struct replica *r, uint64_t id)
{
	struct room *room = r->room;
	size_t place = room->count;

	for (size_t i = 0; i < room->count; i++) {
		if (room->members[i].incarnation == id)
			return &room->members[i];
		if (!raft_config_has(raft_config(r->raft), room->members[i].incarnation))
			place = i;
	}
	room->count += place == room->count;
	room->members[place] = (struct member_room){ .incarnation = id };
	return &room->members[place];
}

static struct peer_room own_report(const struct replica *r)
{
	const struct space_view *s = space_of(r);

	return (struct peer_room){ s->index, s->room.to_add, s->room.to_free, r->state_size.value_bytes };
}

/* Until a member has reported, the leader assumes that it has as much room as the leader has. */
static struct peer_room report_of(struct replica *r, uint64_t id)
{
	const struct member_room *m = id == r->identity.incarnation ? NULL : member_room_of(r, id);

	return m != NULL && m->has_reported ? m->report : own_report(r);
}

void on_room(struct replica *r, uint64_t from, const struct peer_room *m)
{
	struct member_room *member;

	if (!leads(r) || !raft_config_has(raft_config(r->raft), from))
		return;
	follow_room_term(r);
	member = member_room_of(r, from);
	member->has_reported = true;
	member->report = *m;
	r->room->knows_majority = false;
}

static uint64_t less_under_way(const struct replica *r, uint64_t bytes, uint64_t index)
{
	return bytes - MIN(bytes, charges_after(&r->room->charges, index));
}

/* --- what a majority has --- */

struct room_question {
	struct replica *r;
	bool adds; /* it asks for space_room.to_add, and not for to_free */
	bool is_net; /* without what is under way */
};

/* A voter that needs an image lends no room: it measures none of the entries under way, and the image may never fit. */
static uint64_t is_voter_following(void *arg, uint64_t id)
{
	const struct replica *r = arg;
	struct raft_peer_view peer;

	return !raft_peer_view(r->raft, id, &peer) ||
	       (!peer.needs_image && peer.heard.ns != 0 &&
		   !instant_passed(instant_add(peer.heard, r->o.election), r->now));
}

static uint64_t room_of_voter(void *arg, uint64_t id)
{
	const struct room_question *q = arg;
	struct peer_room report = report_of(q->r, id);
	uint64_t bytes = q->adds ? report.to_add : report.to_free;

	if (!is_voter_following(q->r, id))
		return 0;
	return q->is_net ? less_under_way(q->r, bytes, report.index) : bytes;
}

/* If too few voters follow at all, space is not the reason why nothing is committed. */
static uint64_t room_of_majority(struct room_question q)
{
	const struct quorum *voters = &raft_config(q.r->raft)->quorum;
	uint64_t own = room_of_voter(&q, q.r->identity.incarnation);

	if (quorum_reached(voters, is_voter_following, q.r) == 0)
		return own;
	return MIN(own, quorum_reached(voters, room_of_voter, &q));
}

static struct room_basis find_room_basis(struct replica *r)
{
	const struct raft_config *c = raft_config(r->raft);
	struct room_basis b = { c->index, space_of(r)->looks, 0 };

	for (size_t i = 0; i < c->count; i++)
		b.following |= is_voter_following(r, c->members[i]) << i;
	return b;
}

static void ask_majority(struct replica *r)
{
	const struct room_basis basis = find_room_basis(r);
	struct room *room = r->room;

	follow_room_term(r);
	if (room->knows_majority && memcmp(&basis, &room->basis, sizeof(basis)) == 0)
		return;
	room->basis = basis;
	room->knows_majority = true;
	room->majority_total = room->charges.total;
	room->measured.to_add = room_of_majority((struct room_question){ r, true, false });
	room->measured.to_free = room_of_majority((struct room_question){ r, false, false });
	room->left.to_add = room_of_majority((struct room_question){ r, true, true });
	room->left.to_free = room_of_majority((struct room_question){ r, false, true });
}

/* --- admission --- */

static void limit_deletes(const struct replica *r, struct kv_command *c)
{
	struct space_room room = r->room->measured;
	uint64_t bytes;

	/* What the last delete has taken is about to come back, so this one waits rather than be refused as too large. */
	if (!instant_passed(r->room->freeing_until, r->now))
		room.to_free = UINT64_MAX;
	bytes = space_for_delete(&space_of(r)->marks, room);
	if (bytes < ((c->flags & KV_ROOM) != 0 ? c->room : KV_DELETE_ROOM_MAX)) {
		c->flags |= KV_ROOM;
		c->room = bytes;
	}
}

/* A write that adds no key still leaves its answer in the state. Returns what that takes from the reserve. */
static uint64_t answer_from_reserve(
    const struct replica *r, const struct kv_command *c, const struct allowance_estimate *estimate)
{
	if (estimate->adds || charge_of_command(c) <= r->room->measured.to_add)
		return 0;
	return allowance_for_answer(c, estimate);
}

/* ERR_LIMITED: the answers under way may be smaller than their estimates. */
static enum err admit_answer(struct replica *r, uint64_t bytes)
{
	uint64_t most = space_checkpoint_bytes(r->o.segment_bytes) / ANSWERS_SHARE, stored;
	struct room *room = r->room;

	if (r->token_growth < room->answers_base || room->measured.to_add > 0)
		room->answers_base = r->token_growth;
	if (r->meta.applied_index >= room->answers_index)
		room->answer_bytes = 0;
	stored = (uint64_t)(r->token_growth - room->answers_base);
	if (bytes == 0 || stored + room->answer_bytes + bytes <= most)
		return ERR_OK;
	return stored + bytes > most ? ERR_FULL : ERR_LIMITED;
}

bool room_is_lacking(struct replica *r)
{
	ask_majority(r);
	return r->room->measured.to_add == 0;
}

enum err room_admit(struct replica *r, struct kv_command *c, const struct allowance_estimate *estimate)
{
	struct room *room = r->room;
	uint64_t charge;
	enum err e;

	ask_majority(r);
	limit_deletes(r, c);
	c->flags |= KV_ALLOWANCE;
	c->allowance = MAX(c->allowance, estimate->bytes);
	charge = charge_of_command(c);
	if ((e = admit_answer(r, answer_from_reserve(r, c, estimate))) != ERR_OK)
		return e;
	if (charge + (room->charges.total - room->majority_total) <=
	    (estimate->adds ? room->left.to_add : room->left.to_free))
		return ERR_OK;
	if (charge > (estimate->adds ? room->measured.to_add : room->measured.to_free) &&
	    (estimate->adds || instant_passed(room->freeing_until, r->now)))
		return ERR_FULL;
	space_look_soon(r);
	return ERR_LIMITED;
}

void room_note_proposal(struct replica *r, const struct kv_command *c,
    const struct allowance_estimate *estimate, struct raft_pos pos)
{
	uint64_t answer_bytes = answer_from_reserve(r, c, estimate);
	struct room *room = r->room;

	follow_room_term(r);
	charges_add(&room->charges, pos, charge_of_command(c));
	if (answer_bytes > 0) {
		room->answer_bytes += answer_bytes;
		room->answers_index = pos.index;
	}
	if (estimate->adds)
		room->adding = pos.index;
	/* The first attempt of a large write only measures it, and frees nothing. */
	else if (c->allowance > estimate->bytes)
		room->freeing_until = instant_add(r->now, span_ms(FREEING_MS));
	if (c->origin_incarnation != r->identity.incarnation &&
	    raft_config_has(raft_config(r->raft), c->origin_incarnation))
		member_room_of(r, c->origin_incarnation)->own_write = pos.index;
}

void room_note_entry(struct replica *r, const struct entry *e)
{
	struct reader reader = reader_of(blob_bytes(e->data));
	struct charges *charges = &r->room->charges;
	struct kv_command c;
	bool is_proposal = e->pos.term == charges->last.term && e->pos.index <= charges->last.index;

	/* Any entry may replace others, whose charges must end. */
	if (!is_proposal)
		charges_add(charges, e->pos,
		    e->type == ENTRY_WRITE && kv_command_get(&reader, &c) ? charge_of_command(&c) : 0);
}

/* --- each turn --- */

static void report_room(struct replica *r, const struct raft_view *v)
{
	struct room *room = r->room;
	struct peer_room report = own_report(r);

	if (v->leader == 0 || (room->reported_looks == space_of(r)->looks &&
				  room->reported_leader == v->leader && room->reported_term == v->term))
		return;
	room->reported_looks = space_of(r)->looks;
	room->reported_leader = v->leader;
	room->reported_term = v->term;
	wire_put_u8(&r->frame, PEER_ROOM);
	peer_room_put(&r->frame, &report);
	send_frame(r, v->leader);
}

/* A full member that got no deletes would stay full for good. So it gets the entries that it lacks, if they fit into its
 * reserve and are worth it: none of them adds anything, or they leave fewer values than it has. */
static bool is_worth_feeding(const struct replica *r, const struct member_room *m, uint64_t match)
{
	uint64_t values_after = r->state_size.value_bytes + space_of(r)->marks.full / 4;

	return m->has_reported && less_under_way(r, m->report.to_free, m->report.index) > 0 &&
	       (match >= r->room->adding || values_after < m->report.value_bytes);
}

/* A member may become full after it has forwarded a write. It needs that entry to answer its client. */
static void feed_full_members(struct replica *r, uint64_t last)
{
	for (size_t i = 0; i < r->room->count; i++) {
		const struct member_room *m = &r->room->members[i];
		struct raft_peer_view peer;

		if (raft_peer_view(r->raft, m->incarnation, &peer) && peer.space == RAFT_SPACE_SHORT)
			raft_feed(r->raft, m->incarnation,
			    is_worth_feeding(r, m, peer.match) ? last : m->own_write);
	}
}

void room_report(struct replica *r)
{
	struct raft_view v = raft_view(r->raft);

	if (v.role == RAFT_LEADER)
		follow_room_term(r);
	else if (r->meta.level >= FEATURE_LEVEL_ALLOWANCES)
		report_room(r, &v);
}

void room_turn(struct replica *r)
{
	if (raft_has_short_peer(r->raft))
		feed_full_members(r, raft_view(r->raft).last.index);
}
