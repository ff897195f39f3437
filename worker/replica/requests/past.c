#include "worker/replica/requests/past.h"

#include <sys/param.h>

#include "worker/kv/history/versions.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/forward.h"
#include "worker/replica/requests/relay.h"

#define SILENT_ELECTIONS 2

/* --- results --- */

/* Returns the floor at which a result has ended; 0: it has met none. */
static uint64_t floor_met_by(const struct kv_result *result)
{
	struct kv_step_result step;
	struct kv_reach reach;

	if (result->error == ERR_COMPACTED)
		return result->present;
	return reach_of_result(result, &step, &reach) && reach.reached ? reach.floor : 0;
}

/* For a result that has met a floor. The last page of every history does, and is an answer all the same. */
static bool is_miss(const struct kv_result *result)
{
	struct kv_step_result step;
	struct kv_reach reach;

	return !reach_of_result(result, &step, &reach) || (step.kind != STEP_HISTORY && step.count == 0);
}

static bool is_watch_at_compaction(const struct pending *p)
{
	struct reader reader = reader_of(blob_bytes(p->data));
	struct kv_watch watch;
	struct kv_step step;
	struct kv_txn txn;

	kv_txn_get(&reader, &txn);
	reader = reader_of(txn.steps);
	if (!kv_step_get(&reader, &step) || step.kind != STEP_EVENTS)
		return false;
	reader = reader_of(step.value);
	return kv_watch_get(&reader, &watch) && (watch.flags & WATCH_AT_COMPACTION) != 0;
}

/* No node answers below an explicit compaction, but another one may have the events of its own revision. */
static bool may_others_have_more(const struct replica *r, const struct pending *p, uint64_t floor)
{
	if (!takes_part(r) || p->last_resort)
		return false;
	return floor > r->meta.compacted || is_watch_at_compaction(p);
}

/* Returns whether it is the best answer so far. */
static bool note_short_result(struct past_search *s, uint64_t from, const struct kv_result *result)
{
	s->revision = MAX(s->revision, result->revision);
	if (floor_met_by(result) > s->floor)
		return false;
	s->floor = floor_met_by(result);
	s->best = from;
	s->is_refusal = result->error == ERR_COMPACTED;
	return true;
}

/* --- who is asked --- */

/* Goes by incarnation, so that a change of members disturbs no search. 0: nobody is left. */
static uint64_t next_past_member(const struct replica *r, const struct pending *p)
{
	const struct raft_config *config = raft_config(r->raft);
	uint64_t next = 0;

	for (size_t i = 0; i < config->count; i++) {
		uint64_t member = config->members[i];
		const struct node *n = node_find(r, member);

		/* `remote` has passed the read on, because it cannot use its own state. */
		if (member == r->identity.incarnation || member == p->past.leader || member == p->remote)
			continue;
		if (member > p->past.passed && (next == 0 || member < next) && n != NULL && n->reachable)
			next = member;
	}
	return next;
}

static void pass_over_member(const struct replica *r, struct past_search *s)
{
	if (s->is_final)
		s->best = r->identity.incarnation;
	else
		s->passed = s->member;
	s->member = 0;
}

/* Linearizable, because that node may have applied less than this one, for example no compaction yet. */
static void ask_for_past(struct replica *r, struct pending *p, uint64_t whom)
{
	forward_whole(r, p, whom, LEVEL_LINEARIZABLE, false);
}

static void ask_past_member(struct replica *r, struct pending *p, const struct raft_view *v, uint64_t member)
{
	struct past_search *s = &p->past;
	bool is_first = s->member != member || s->term != v->term;

	ask_for_past(r, p, member);
	/* Neither a queue of this node nor an election is that member's silence. */
	if (p->stage == STAGE_QUEUED) {
		s->member = 0;
	} else if (is_first) {
		s->member = member;
		s->term = v->term;
		s->give_up_at = instant_add(r->now, span_times(r->o.election, SILENT_ELECTIONS));
	}
}

static void refuse_past(struct replica *r, struct pending *p)
{
	const struct past_search *s = &p->past;
	struct buf refusal = { 0 };

	if (s->was_busy) {
		answer_error(r, p, ERR_BUSY, APPLIED_NO,
		    "a member that may have this revision is busy; repeat it later");
		return;
	}
	kv_result_put(&refusal,
	    &(struct kv_result){ .error = ERR_COMPACTED, .revision = s->revision, .present = s->floor });
	answer_result(r, p, buf_bytes(&refusal), s->revision);
	buf_free(&refusal);
}

/* The best result was not kept, because it may be large. */
static void end_past_search(struct replica *r, struct pending *p, const struct raft_view *v)
{
	struct past_search *s = &p->past;

	if (s->is_refusal) {
		refuse_past(r, p);
	} else if (s->best != r->identity.incarnation) {
		s->is_final = true;
		ask_past_member(r, p, v, s->best);
	} else {
		s->is_on = false;
		p->last_resort = true;
		attempt_again(r, p);
	}
}

bool past_is_due(const struct pending *p)
{
	return p->past.is_on;
}

void past_route(struct replica *r, struct pending *p, const struct raft_view *v)
{
	struct past_search *s = &p->past;
	uint64_t member;

	if (v->leader == 0) {
		pending_move(r->pendings, p, STAGE_ROUTE);
		return;
	}
	if (s->leader == 0 && v->role != RAFT_LEADER) {
		ask_for_past(r, p, v->leader);
		return;
	}
	if (s->leader == 0)
		s->leader = r->identity.incarnation;
	if (s->member != 0 && s->term == v->term && instant_passed(s->give_up_at, r->now))
		pass_over_member(r, s);
	if (!s->is_final && (member = next_past_member(r, p)) != 0)
		ask_past_member(r, p, v, member);
	else
		end_past_search(r, p, v);
}

/* --- what the nodes answer --- */

static bool begin_past_search(struct replica *r, struct pending *p, const struct kv_result *result)
{
	uint64_t floor = floor_met_by(result);
	struct raft_view v;

	if (floor == 0)
		return false;
	if (p->past.floor == 0 && p->client != CLIENT_SELF && is_miss(result))
		metric_add(r->metrics->window_misses_total, 1);
	if (!may_others_have_more(r, p, floor))
		return false;
	v = raft_view(r->raft);
	/* A stale read does not wait for an election, and its last page does not depend on other nodes. */
	if (p->level == LEVEL_STALE && (v.leader == 0 || !is_miss(result)))
		return false;
	if (v.role == RAFT_LEADER && next_past_member(r, p) == 0)
		return false;
	p->past = (struct past_search){ .is_on = true, .floor = floor };
	return note_short_result(&p->past, r->identity.incarnation, result);
}

bool past_tries_again(struct replica *r, struct pending *p, const struct kv_result *result)
{
	if (result->error == ERR_FUTURE && p->level != LEVEL_LINEARIZABLE)
		p->level = LEVEL_LINEARIZABLE;
	else if (!begin_past_search(r, p, result))
		return false;
	attempt_again(r, p);
	return true;
}

/* Returns whether the search goes on after a result that has met a floor. */
static bool note_member_result(struct replica *r, struct pending *p, const struct kv_result *result)
{
	struct past_search *s = &p->past;
	bool is_best = note_short_result(s, p->passed_to, result);

	if (s->leader == 0)
		s->leader = p->passed_to;
	else
		pass_over_member(r, s);
	return !is_best || s->is_refusal || next_past_member(r, p) != 0;
}

void past_answer(struct replica *r, struct pending *p, struct bytes result, uint64_t revision)
{
	struct reader reader = reader_of(result);
	struct kv_result decoded;
	/* A node that relays has asked a member that searches by itself. */
	bool is_short =
	    kv_result_get(&reader, &decoded) && floor_met_by(&decoded) != 0 && !relay_is_due(r, p);
	bool goes_on = false;

	if (is_short && p->past.is_on) {
		goes_on = !p->past.is_final && note_member_result(r, p, &decoded);
	} else if (is_short && p->level == LEVEL_LEADER &&
		   may_others_have_more(r, p, floor_met_by(&decoded))) {
		/* Only the leader has looked so far. */
		p->level = LEVEL_LINEARIZABLE;
		goes_on = true;
	}
	if (goes_on)
		attempt_again(r, p);
	else
		answer_result(r, p, result, revision);
}

bool past_takes_error(struct replica *r, struct pending *p, enum err e)
{
	struct past_search *s = &p->past;

	if (!s->is_on || s->leader == 0 || relay_is_due(r, p))
		return false;
	s->was_busy |= e == ERR_BUSY;
	pass_over_member(r, s);
	attempt_again(r, p);
	return true;
}
