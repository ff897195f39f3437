#include "worker/replica/requests/past/past.h"

#include <sys/param.h>

#include "worker/kv/history/versions.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/past/past_resume.h"

#define AWAITED_MS 120000

/* --- results --- */

uint64_t past_floor_met_by(const struct kv_result *result)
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

static bool get_pending_watch(const struct pending *p, struct kv_watch *watch)
{
	struct reader reader = reader_of(blob_bytes(p->data));
	struct kv_step step;
	struct kv_txn txn;

	kv_txn_get(&reader, &txn);
	reader = reader_of(txn.steps);
	if (!kv_step_get(&reader, &step) || step.kind != STEP_EVENTS)
		return false;
	reader = reader_of(step.value);
	return kv_watch_get(&reader, watch);
}

static bool is_watch_at_compaction(const struct replica *r, const struct pending *p)
{
	struct kv_watch watch;

	return get_pending_watch(p, &watch) && (watch.flags & WATCH_AT_COMPACTION) != 0 &&
	       watch.revision + 1 == r->meta.compacted;
}

/* No node answers below an explicit compaction, but another one may have the events of its own revision. */
bool past_may_others_have_more(const struct replica *r, const struct pending *p, uint64_t floor)
{
	if (!takes_part(r) || p->last_resort)
		return false;
	return floor > r->meta.compacted || is_watch_at_compaction(r, p);
}

bool past_note_short_result(struct past_search *s, uint64_t from, const struct kv_result *result)
{
	s->revision = MAX(s->revision, result->revision);
	if (past_floor_met_by(result) > s->floor)
		return false;
	s->floor = past_floor_met_by(result);
	s->best = from;
	s->is_refusal = result->error == ERR_COMPACTED;
	return true;
}

/* --- who is asked --- */

/* Goes by incarnation, so that a change of members disturbs no search. */
uint64_t past_next_member(const struct replica *r, const struct pending *p)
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

bool past_is_awaited(const struct replica *r, const struct pending *p, unsigned answers)
{
	const struct raft_config *config = raft_config(r->raft);
	struct raft_member m;
	struct kv_watch watch;
	unsigned others = 0;

	if (!r->o.awaits_past || instant_passed(instant_add(r->backfill_since, span_ms(AWAITED_MS)), r->now))
		return false;
	if (!get_pending_watch(p, &watch) ||
	    (watch.revision < r->meta.compacted && !is_watch_at_compaction(r, p)))
		return false;
	for (size_t i = 0; i < config->count; i++)
		others += raft_config_find(config, config->members[i], &m) && !m.listing.unstarted &&
			  m.incarnation != r->identity.incarnation && m.incarnation != p->remote;
	return answers < others;
}

/* --- this node's own result --- */

static bool has_anyone_to_ask(
    const struct replica *r, const struct pending *p, const struct kv_result *result)
{
	const struct raft_view v = raft_view(r->raft);

	if (past_is_awaited(r, p, 0))
		return true;
	/* A stale read does not wait for an election, and its last page does not depend on other nodes. */
	if (p->level == LEVEL_STALE && (v.leader == 0 || !is_miss(result)))
		return false;
	return v.role != RAFT_LEADER || past_next_member(r, p) != 0;
}

static bool begin_past_search(struct replica *r, struct pending *p, const struct kv_result *result)
{
	uint64_t floor = past_floor_met_by(result);

	if (floor == 0)
		return false;
	if (p->past.floor == 0 && p->client != CLIENT_SELF && is_miss(result))
		metric_add(r->metrics->window_misses_total, 1);
	if (!past_may_others_have_more(r, p, floor) || !has_anyone_to_ask(r, p, result))
		return false;
	if (!past_resume(r, p))
		p->past = (struct past_search){ .is_on = true, .floor = floor };
	past_note_short_result(&p->past, r->identity.incarnation, result);
	return true;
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
