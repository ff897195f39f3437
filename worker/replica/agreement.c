#include "worker/replica/agreement.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/requests/request.h"
#include "worker/replica/snapshot/image_send.h"
#include "worker/replica/state/state.h"

#define HASH_EVERY 65536

/* In election timeouts: how long voters whose states differ wait for the others to report theirs. */
#define REPORT_TIMEOUTS 10

struct agreement {
	struct state_hashes noted; /* of this node's own state */
	/* The state lane is about to switch to another state, of which nothing is noted yet. */
	bool replacing;
	struct state_hashes right; /* the agreed hashes, as a leader announced or found them */
	bool copy; /* this node's state came by an image, and no agreement has confirmed it yet */
	uint64_t copies; /* image_send_installed() when this file last looked */
	uint64_t term, leader; /* the fields below belong to this term and leader */
	uint64_t decided; /* the last index at which the right hash is known */
	uint64_t dispute; /* the index of the one that the leader has; 0: none, or it has not said so */
	struct instant say_at; /* when to report the undecided hashes to the leader */
	/* On the leader: */
	struct hash_votes hash_votes;
	struct state_hash agreed; /* the last one that a majority confirmed */
	uint64_t config; /* the index of the last configuration that was judged */
	struct instant unclear_until; /* voters differ; the others may report until then */
};

void agreement_init(struct replica *r)
{
	struct agreement *a = r->agreement = xcalloc(1, sizeof(*a));

	if (r->o.hash_every == 0)
		r->o.hash_every = HASH_EVERY;
	a->say_at = a->unclear_until = INSTANT_NEVER;
}

void agreement_fini(struct replica *r)
{
	free(r->quarantined);
}

/* ---- trust ---- */

static void log_dispute(uint64_t index)
{
	log_errorx("THE STATES OF THE VOTERS DIFFER and no quorum agrees on one state: all writes, and all "
		   "reads except stale ones, are rejected until a quorum agrees index=%" PRIu64,
	    index);
}

static void set_disputed(struct replica *r, uint64_t index)
{
	if (index == r->disputed)
		return;
	if (r->disputed == 0)
		log_dispute(index);
	else if (index == 0)
		log_info("a quorum of voters agrees on the state again: accepting writes");
	r->disputed = index;
	marks_dispute(r, index);
}

/* The leader's word begins a dispute here, but only a comparison of this node's own state ends it. The exception is a
 * quarantined state, which is never compared. */
static void follow_dispute(struct replica *r)
{
	const struct agreement *a = r->agreement;

	if (a->dispute > r->disputed || (a->leader != 0 && r->quarantined != NULL))
		set_disputed(r, a->dispute);
}

static void take_out_of_use(struct replica *r, struct bytes why)
{
	/* They must not be reported any more: a quarantined node is no witness. */
	r->agreement->noted.count = 0;
	free(r->quarantined);
	r->quarantined = xasprintf("this node is quarantined: %.*s; until it has received another member's "
				   "state, it passes requests on to the leader",
	    (int)why.size, (const char *)why.data);
	log_errorx("%s", r->quarantined);
}

/* Only when the mark is durable: a quarantined core lets the log be compacted beyond what the state has applied, and
 * without the mark the next start would report that as damage. */
static void on_marked(struct replica *r)
{
	raft_quarantine(r->raft, r->now);
}

static void quarantine(struct replica *r, const struct state_hash *mine, const struct state_hash *right)
{
	/* Any client may get this text, so only the log has the hashes. */
	char *why = xasprintf(
	    "its state as of index %" PRIu64 " had the hash of no majority of the voters", mine->index);

	log_info("the states differ index=%" PRIu64 " hash=%016" PRIx64 "%016" PRIx64 " agreed=%016" PRIx64
		 "%016" PRIx64,
	    mine->index, mine->hash.high, mine->hash.low, right->hash.high, right->hash.low);
	/* The flag first: from this call on nobody is answered from this state, though the mark is not durable yet. */
	take_out_of_use(r, bytes_text(why));
	/* The next start of this node must not trust the state either. */
	marks_quarantine(r, why, on_marked);
	/* A backup or image of this state would spread the error. */
	scan_break(r, "this node's state is not trusted any more");
	request_lose_state(r, "this node's state is not trusted any more");
	free(why);
}

void agreement_open(struct replica *r)
{
	struct state_marks marks = marks_read(r);

	r->agreement->copy = marks.is_copy;
	if ((r->disputed = marks.disputed) != 0)
		log_dispute(r->disputed);
	if (marks.quarantined != NULL)
		take_out_of_use(r, bytes_text(marks.quarantined));
}

void agreement_replacing(struct replica *r)
{
	r->agreement->noted.count = 0;
	r->agreement->replacing = true;
}

void agreement_replaced(struct replica *r)
{
	r->agreement->replacing = false;
	r->agreement->copy = true;
	/* The mark has gone with the old state. */
	if (r->agreement->dispute != 0)
		marks_dispute(r, r->disputed);
	else
		set_disputed(r, 0);
	/* Evidence about the old state arrived while the image was being installed, and quarantined the core again.
	 * The node then needs another image. */
	if (r->quarantined == NULL || raft_is_quarantined(r->raft))
		return;
	free(r->quarantined);
	r->quarantined = NULL;
	log_info("this node's state is trusted again: it was replaced by another member's state");
}

/* From now on the reports of this node count as an independent witness. The undecided hashes are reported again,
 * because the leader has them as a copy's. */
static void confirm_state(struct replica *r)
{
	r->agreement->copy = false;
	r->agreement->say_at = r->now;
	marks_confirm(r);
}

static void compare_hash(struct replica *r, uint64_t index)
{
	const struct state_hash *mine = state_hashes_find(&r->agreement->noted, index);
	const struct state_hash *right = state_hashes_find(&r->agreement->right, index);

	/* The two arrive in any order: a node that lags hears the right hash before it has applied that index. */
	if (mine == NULL || right == NULL)
		return;
	if (!state_hash_is(mine, right->hash)) {
		quarantine(r, mine, right);
		return;
	}
	if (r->agreement->copy)
		confirm_state(r);
	if (index >= r->disputed)
		set_disputed(r, 0);
}

static void take_right(struct replica *r, struct state_hash right)
{
	struct agreement *a = r->agreement;

	log_debug("the states agree index=%" PRIu64 " hash=%016" PRIx64 "%016" PRIx64, right.index,
	    right.hash.high, right.hash.low);
	state_hashes_add(&a->right, right);
	if (right.index > a->decided)
		a->decided = right.index;
	compare_hash(r, right.index);
}

/* ---- on the leader ---- */

static void send_agreed(struct replica *r, uint64_t to, const struct state_hash *p)
{
	struct agreement *a = r->agreement;
	struct peer_agreed m = { a->term, p->index, p->hash.high, p->hash.low, a->dispute };

	wire_put_u8(&r->frame, PEER_AGREED);
	peer_agreed_put(&r->frame, &m);
	send_frame(r, to);
}

static void send_agreed_to_all(struct replica *r)
{
	const struct raft_config *c = raft_config(r->raft);

	for (size_t i = 0; i < c->count; i++)
		if (c->members[i] != r->identity.incarnation)
			send_agreed(r, c->members[i], &r->agreement->agreed);
}

/* Returns the index at which the voters disagree without a majority, or 0. While some voters have not reported, the
 * leader waits for them before it declares a dispute: a voter that lags may decide it. A dispute keeps the index at
 * which it was found, also when the states differ at later indexes, and lasts until there is an agreement at that index or later. */
static uint64_t find_dispute(struct replica *r, const struct hash_votes_outcome *o)
{
	struct agreement *a = r->agreement;

	if (o->unclear == 0)
		a->unclear_until = INSTANT_NEVER;
	else if (a->unclear_until.ns == INSTANT_NEVER.ns)
		a->unclear_until = instant_add(r->now, span_times(r->o.election, REPORT_TIMEOUTS));
	if (a->dispute > MAX(a->agreed.index, o->agreed.index))
		return a->dispute;
	if (o->split == 0 && !instant_passed(a->unclear_until, r->now))
		return 0;
	return o->split != 0 ? o->split : o->unclear;
}

/* Call it when a member has reported, the voters have changed, or a timeout is over. Returns true if there was news,
 * which all members have then been told. */
static bool judge_states(struct replica *r)
{
	struct agreement *a = r->agreement;
	struct hash_votes_outcome o = hash_votes_outcome(&a->hash_votes, &raft_config(r->raft)->quorum);
	uint64_t disputed = find_dispute(r, &o);
	bool news = o.agreed.index > a->agreed.index || disputed != a->dispute;

	a->dispute = disputed;
	if (o.agreed.index > a->agreed.index) {
		a->agreed = o.agreed;
		take_right(r, o.agreed);
	}
	follow_dispute(r);
	if (news)
		send_agreed_to_all(r);
	return news;
}

/* Is this node the leader, and has it begun the comparison for its current term? */
static bool judges(const struct replica *r)
{
	return takes_part(r) && leads(r) && raft_view(r->raft).term == r->agreement->term;
}

void on_hash(struct replica *r, uint64_t from, const struct peer_hash *m)
{
	struct state_hash said = { m->index, { m->high, m->low }, m->copy != 0 }, right;
	struct agreement *a = r->agreement;

	if (!judges(r) || !raft_config_has(raft_config(r->raft), from) ||
	    !hash_votes_say(&a->hash_votes, from, said) || judge_states(r))
		return;
	/* No news for all, but the reporter doesn't know what was decided: it would repeat its report forever. */
	if (hash_votes_judge(&a->hash_votes, &raft_config(r->raft)->quorum, said.index, &right) ==
	    HASH_VOTES_AGREED)
		send_agreed(r, from, &right);
	else if (said.index < a->agreed.index || a->dispute != 0)
		send_agreed(r, from, &a->agreed);
}

/* Adds a no-op with data to the log, at which every node notes its hash. Versions that don't know the data ignore it. */
static void ask_for_hashes(struct replica *r)
{
	struct blob *data = blob_new(bytes_text("point"));
	struct raft_pos pos;

	if (raft_propose(r->raft, ENTRY_NOOP, data, r->now, &pos) != ERR_OK)
		log_debug("the states will not be compared until the next regular index");
	blob_unref(data);
}

void on_disputed(struct replica *r, uint64_t from, const struct peer_disputed *m)
{
	struct agreement *a = r->agreement;

	/* States are compared at committed entries, and only a leader that was replaced lacks one. */
	if (!judges(r) || !raft_config_has(raft_config(r->raft), from) ||
	    m->index > raft_view(r->raft).last.index)
		return;
	/* The dispute is over, but the sender has missed the comparison that ended it. */
	if (m->index <= a->agreed.index) {
		ask_for_hashes(r);
		return;
	}
	a->dispute = MAX(a->dispute, m->index);
	a->say_at = r->now;
	follow_dispute(r);
}

void agreement_warn_reader(struct replica *r, uint64_t reader)
{
	if (r->agreement->dispute != 0 && judges(r))
		send_agreed(r, reader, &r->agreement->agreed);
}

/* ---- on followers ---- */

void on_agreed(struct replica *r, uint64_t from, const struct peer_agreed *m)
{
	struct agreement *a = r->agreement;
	struct raft_view v;

	if (r->raft == NULL)
		return;
	v = raft_view(r->raft);
	/* Only the leader that this node follows can tell it what is right. */
	if (v.leader != from || v.term != m->term || v.role == RAFT_LEADER)
		return;
	if (m->index != 0)
		take_right(r, (struct state_hash){ .index = m->index, .hash = { m->high, m->low } });
	/* A dispute at or before the last decided index has ended. */
	a->dispute = m->disputed > a->decided ? m->disputed : 0;
	follow_dispute(r);
}

static bool has_to_say(const struct replica *r)
{
	return state_hashes_last(&r->agreement->noted).index > r->agreement->decided || r->disputed != 0;
}

/* Frames may be lost silently, so the node repeats every hash that the leader has not decided. */
static void say_hashes(struct replica *r, const struct raft_view *v)
{
	struct agreement *a = r->agreement;

	if (r->disputed > a->dispute) {
		wire_put_u8(&r->frame, PEER_DISPUTED);
		peer_disputed_put(&r->frame, &(struct peer_disputed){ r->disputed });
		send_frame(r, v->leader);
	}
	for (size_t i = 0; i < a->noted.count; i++) {
		const struct state_hash *p = &a->noted.list[i];
		struct peer_hash m = { p->index, p->hash.high, p->hash.low, a->copy };

		if (p->index <= a->decided)
			continue;
		wire_put_u8(&r->frame, PEER_HASH);
		peer_hash_put(&r->frame, &m);
		send_frame(r, v->leader);
	}
	a->say_at = has_to_say(r) ? instant_add(r->now, r->o.election) : INSTANT_NEVER;
}

/* ---- on every node ---- */

struct instant agreement_deadline(const struct replica *r)
{
	const struct agreement *a = r->agreement;

	if (a->leader == 0)
		return INSTANT_NEVER;
	/* In a dispute the time for late reports is already over. */
	return a->dispute != 0 ? a->say_at : instant_least(a->say_at, a->unclear_until);
}

void agreement_note(struct replica *r, struct state_hash p)
{
	struct agreement *a = r->agreement;

	/* A quarantined state is no witness. Hashes that come before the switch are those of the old state. */
	if (r->quarantined != NULL || a->replacing)
		return;
	state_hashes_add(&a->noted, p);
	compare_hash(r, p.index);
	a->say_at = r->now;
}

void agreement_reconnected(struct replica *r, uint64_t peer)
{
	if (peer == raft_view(r->raft).leader)
		r->agreement->say_at = r->now;
}

/* A new leader does not know what its predecessor decided, so the comparison starts from the hashes that are kept. */
static void begin_comparison(struct replica *r, const struct raft_view *v)
{
	struct agreement *a = r->agreement;

	a->term = v->term;
	a->leader = v->leader;
	/* So that all hashes that are kept are reported to the new leader. */
	a->decided = 0;
	a->agreed = (struct state_hash){ 0 };
	a->hash_votes.count = 0;
	a->unclear_until = INSTANT_NEVER;
	a->dispute = v->role == RAFT_LEADER ? r->disputed : 0;
	a->say_at = r->now;
}

static void lead_comparison(struct replica *r)
{
	const struct raft_config *c = raft_config(r->raft);
	struct agreement *a = r->agreement;
	bool look = instant_passed(agreement_deadline(r), r->now);

	if (!look && c->index == a->config)
		return;
	a->say_at = INSTANT_NEVER;
	a->config = c->index;
	/* The reports of removed members don't count any more. */
	hash_votes_keep(&a->hash_votes, c->members, c->count);
	for (size_t i = 0; i < a->noted.count; i++) {
		struct state_hash p = a->noted.list[i];

		p.copy = a->copy;
		hash_votes_say(&a->hash_votes, r->identity.incarnation, p);
	}
	if (!judge_states(r) && look && a->dispute != 0)
		send_agreed_to_all(r); /* members that have nothing to report must know of the dispute, too */
	/* The others have ended it at an index at which this node has noted nothing. */
	if (look && r->disputed != 0 && a->dispute == 0)
		ask_for_hashes(r);
	if (r->disputed != 0)
		a->say_at = instant_add(r->now, r->o.election);
}

/* Ends a dispute without new writes. A restarted voter has lost its hashes, and without writes no regular index
 * comes. But then all nodes have applied up to the same index, and what they hold there can be compared. */
static void note_at_rest(struct replica *r)
{
	struct state_hash p = { .index = r->meta.applied_index, .hash = kv_state_hash(&r->meta) };

	if (r->agreement->dispute != 0 && p.index > state_hashes_last(&r->agreement->noted).index)
		agreement_note(r, p);
}

void agreement_turn(struct replica *r)
{
	struct raft_view v = raft_view(r->raft);
	struct agreement *a = r->agreement;

	if (v.term != a->term || v.leader != a->leader)
		begin_comparison(r, &v);
	follow_dispute(r);
	note_at_rest(r);
	/* A node has installed a copy of this leader's state. If that is wrong, it is found soon. */
	if (v.role == RAFT_LEADER && a->copies != image_send_installed(r))
		ask_for_hashes(r);
	a->copies = image_send_installed(r);
	if (v.role == RAFT_LEADER)
		lead_comparison(r);
	else if (v.leader != 0 && instant_passed(a->say_at, r->now))
		say_hashes(r, &v);
	r->is_unconfirmed = r->disputed != 0 && a->dispute == 0;
}

struct state_hash agreement_last(const struct replica *r)
{
	return state_hashes_last(&r->agreement->right);
}
