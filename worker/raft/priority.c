#include "worker/raft/priority.h"

#include <assert.h>

#include "worker/raft/configs.h"
#include "worker/raft/pace.h"
#include "worker/raft/progress.h"

void raft_set_priorities(struct raft *r, unsigned own, const struct raft_priority *list, size_t count)
{
	assert(count <= RAFT_MEMBERS_MAX);
	for (size_t i = 0; i < count; i++)
		r->priorities[i] = list[i];
	r->priority_count = count;
	r->priority = own;
}

unsigned priority_of(const struct raft *r, uint64_t id)
{
	for (size_t i = 0; i < r->priority_count; i++)
		if (r->priorities[i].id == id)
			return r->priorities[i].priority;
	return 0;
}

bool priority_defers(const struct raft *r)
{
	const struct voter_set *voters = &config_now(r)->quorum.incoming;

	if (r->priority > 0)
		return false;
	for (size_t i = 0; i < voters->count; i++)
		if (voters->ids[i] != r->last_leader && priority_of(r, voters->ids[i]) > 0)
			return true;
	return false;
}

/* Under load the voters' logs are never equally long. One that is a few entries behind still takes over at once. */
static bool keeps_pace(const struct raft *r, const struct progress *p, const struct progress *ahead)
{
	return p->match == ahead->match ||
	       (p->state == PROGRESS_STREAM && pace_answer_time(p, r->now).ns < r->o.election.ns / 2);
}

/* A voter that has failed to take over loses its turn, whatever its priority. */
struct progress *priority_choose_successor(const struct raft *r, bool space)
{
	struct progress *const ahead = furthest(r, space);
	struct progress *best = ahead;

	for (struct progress *p = r->peers; ahead != NULL && p < r->peers + r->peer_count; p++)
		if (priority_of(r, p->id) > priority_of(r, best->id) && may_succeed(r, p, space) &&
		    p->failed_transfers <= ahead->failed_transfers && keeps_pace(r, p, ahead))
			best = p;
	return best;
}
