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

void priority_note_leader(struct raft *r, uint64_t id)
{
	r->ruled_out.ids[0] = id;
	r->ruled_out.count = 1;
}

void priority_note_refused(struct raft *r, uint64_t id)
{
	if (r->ruled_out.count < RAFT_MEMBERS_MAX && !voter_set_has(&r->ruled_out, id))
		r->ruled_out.ids[r->ruled_out.count++] = id;
}

bool priority_defers(const struct raft *r)
{
	const struct voter_set *voters = &config_now(r)->quorum.incoming;

	if (r->priority > 0)
		return false;
	for (size_t i = 0; i < voters->count; i++)
		if (!voter_set_has(&r->ruled_out, voters->ids[i]) && priority_of(r, voters->ids[i]) > 0)
			return true;
	return false;
}

static bool is_quick_answer(const struct raft *r, struct span answer)
{
	return answer.ns < r->o.election.ns / 2;
}

/* The time that a member was away says nothing about its disk. */
static bool was_slow(const struct raft *r, const struct progress *p)
{
	return !p->timed.last_was_away && !is_quick_answer(r, p->timed.last_took);
}

/* Under load the voters' logs are never equally long. One that is a few entries behind still takes over at once. */
static bool keeps_pace(const struct raft *r, const struct progress *p, const struct progress *ahead)
{
	if (p->match == ahead->match)
		return !was_slow(r, p) || was_slow(r, ahead);
	return p->state == PROGRESS_STREAM && is_quick_answer(r, pace_answer_time(p, r->now));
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
