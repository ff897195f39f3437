#include "worker/replica/requests/past.h"

#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/attempt.h"

bool past_is_due(const struct pending *p, const struct raft_view *v)
{
	return p->needs_leader && v->role != RAFT_LEADER;
}

static bool may_leader_have(struct replica *r, struct pending *p, uint64_t floor)
{
	struct raft_view v;

	if (p->floor == 0)
		metric_add(r->metrics->window_misses_total, 1);
	p->floor = floor;
	/* No node answers below an explicit compaction. */
	if (!takes_part(r) || floor <= r->meta.compacted)
		return false;
	v = raft_view(r->raft);
	/* A stale read does not wait for an election. */
	p->needs_leader = !p->last_resort && (v.leader != 0 || p->level != LEVEL_STALE);
	return past_is_due(p, &v);
}

bool past_tries_again(struct replica *r, struct pending *p, const struct kv_result *result)
{
	if (result->error == ERR_FUTURE && p->level != LEVEL_LINEARIZABLE)
		p->level = LEVEL_LINEARIZABLE;
	else if (result->error != ERR_COMPACTED || !may_leader_have(r, p, result->present))
		return false;
	attempt_again(r, p);
	return true;
}

void past_answer(struct replica *r, struct pending *p, struct bytes result, uint64_t revision)
{
	struct reader reader = reader_of(result);
	struct buf own = { 0 };
	struct kv_result told;

	if (p->floor != 0 && kv_result_get(&reader, &told) && told.error == ERR_COMPACTED &&
	    told.present > p->floor) {
		told.present = p->floor;
		kv_result_put(&own, &told);
		result = buf_bytes(&own);
	}
	answer_result(r, p, result, revision);
	buf_free(&own);
}
