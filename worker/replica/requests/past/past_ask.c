#include "worker/replica/requests/past/past_ask.h"

#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/passing/forward.h"
#include "worker/replica/requests/past/past.h"
#include "worker/replica/requests/passing/relay.h"

#define SILENT_ELECTIONS 2

/* --- asking --- */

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
	/* Time in a queue of this node, or in an election, does not count as silence of the asked member. */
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

	kv_result_put(&refusal,
	    &(struct kv_result){ .error = ERR_COMPACTED, .revision = s->revision, .present = s->floor });
	answer_result(r, p, buf_bytes(&refusal), s->revision);
	buf_free(&refusal);
}

/* The search keeps no results, because they may be large. So the best one must be read again. */
static void end_past_search(struct replica *r, struct pending *p, const struct raft_view *v)
{
	struct past_search *s = &p->past;

	if (s->was_busy) {
		answer_error(r, p, ERR_BUSY, APPLIED_NO,
		    "a member that may have this revision is busy; repeat it later");
	} else if (past_is_awaited(r, p, s->answers)) {
		answer_error(r, p, ERR_BUSY, APPLIED_NO,
		    "a member that may have this revision does not answer; repeat it later");
	} else if (s->is_refusal) {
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
	if (!s->is_final && (member = past_next_member(r, p)) != 0)
		ask_past_member(r, p, v, member);
	else
		end_past_search(r, p, v);
}

/* --- what the nodes answer --- */

/* Returns whether the search goes on after a result that has met a floor. */
static bool note_member_result(struct replica *r, struct pending *p, const struct kv_result *result)
{
	struct past_search *s = &p->past;
	bool is_best = past_note_short_result(s, p->passed_to, result);

	s->answers++;
	if (s->leader == 0)
		s->leader = p->passed_to;
	else
		pass_over_member(r, s);
	return !is_best || s->is_refusal || s->was_busy || past_next_member(r, p) != 0;
}

void past_answer(struct replica *r, struct pending *p, struct bytes result, uint64_t revision)
{
	struct reader reader = reader_of(result);
	struct kv_result decoded;
	/* A node that relays does not search: the member that it has asked does. */
	bool is_short =
	    kv_result_get(&reader, &decoded) && past_floor_met_by(&decoded) != 0 && !relay_is_due(r, p);
	bool goes_on = false;

	if (is_short && p->past.is_on) {
		goes_on = !p->past.is_final && note_member_result(r, p, &decoded);
	} else if (is_short && p->level == LEVEL_LEADER &&
		   past_may_others_have_more(r, p, past_floor_met_by(&decoded))) {
		/* Only the leader has looked so far. */
		p->level = LEVEL_LINEARIZABLE;
		goes_on = true;
	}
	if (goes_on)
		attempt_again(r, p);
	else
		answer_result(r, p, result, revision);
}

bool past_handle_error(struct replica *r, struct pending *p, enum err e)
{
	struct past_search *s = &p->past;

	if (!s->is_on || s->leader == 0 || relay_is_due(r, p))
		return false;
	s->was_busy |= e == ERR_BUSY;
	pass_over_member(r, s);
	attempt_again(r, p);
	return true;
}
