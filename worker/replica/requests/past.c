#include "worker/replica/requests/past.h"

#include "worker/kv/history/versions.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/forward.h"

bool past_is_due(const struct pending *p)
{
	return p->needs_leader;
}

/* Linearizable, because the leader may have applied less than this node, for example no compaction yet. */
void past_route(struct replica *r, struct pending *p, const struct raft_view *v)
{
	if (v->role == RAFT_LEADER) {
		p->needs_leader = false;
		attempt_again(r, p);
	} else if (v->leader != 0) {
		forward_whole(r, p, v->leader, LEVEL_LINEARIZABLE, false);
	} else {
		pending_move(r->pendings, p, STAGE_ROUTE);
	}
}

static bool may_leader_have(struct replica *r, struct pending *p, uint64_t floor, bool is_miss)
{
	struct raft_view v;

	if (p->floor == 0 && is_miss)
		metric_add(r->metrics->window_misses_total, 1);
	p->floor = floor;
	/* No node answers below an explicit compaction. */
	if (!takes_part(r) || floor <= r->meta.compacted)
		return false;
	v = raft_view(r->raft);
	/* A stale read does not wait for an election. */
	p->needs_leader = !p->last_resort && (v.leader != 0 || p->level != LEVEL_STALE);
	return p->needs_leader && v.role != RAFT_LEADER;
}

static bool may_leader_tell_more(struct replica *r, struct pending *p, const struct kv_result *result)
{
	struct kv_step_result step;
	struct kv_reach reach;
	bool is_miss;

	p->reached_floor = reach_of_result(result, &step, &reach) && reach.reached;
	if (!p->reached_floor)
		return result->error == ERR_COMPACTED && may_leader_have(r, p, result->present, true);
	/* The last page of every history reaches the floor. A stale one must not depend on the leader for that. */
	is_miss = step.kind != STEP_HISTORY && step.kind != STEP_LIST_CHANGES && step.count == 0;
	return (is_miss || p->level != LEVEL_STALE) && may_leader_have(r, p, reach.floor, is_miss);
}

bool past_tries_again(struct replica *r, struct pending *p, const struct kv_result *result)
{
	if (result->error == ERR_FUTURE && p->level != LEVEL_LINEARIZABLE)
		p->level = LEVEL_LINEARIZABLE;
	else if (!may_leader_tell_more(r, p, result))
		return false;
	attempt_again(r, p);
	return true;
}

/* Returns the floor at which another node's result has ended; 0: it has met none. */
static uint64_t floor_met_by(const struct kv_result *told)
{
	struct kv_step_result step;
	struct kv_reach reach;

	if (told->error == ERR_COMPACTED)
		return told->present;
	return reach_of_result(told, &step, &reach) && reach.reached ? reach.floor : 0;
}

void past_answer(struct replica *r, struct pending *p, struct bytes result, uint64_t revision)
{
	struct reader reader = reader_of(result);
	struct buf own = { 0 };
	struct kv_result told;

	if (p->floor == 0 || !kv_result_get(&reader, &told) || floor_met_by(&told) <= p->floor) {
		answer_result(r, p, result, revision);
	} else if (p->reached_floor) {
		/* The own result was not kept, because it may be large. */
		p->needs_leader = false;
		p->last_resort = true;
		attempt_again(r, p);
	} else {
		told.present = p->floor;
		kv_result_put(&own, &told);
		answer_result(r, p, buf_bytes(&own), revision);
		buf_free(&own);
	}
}
