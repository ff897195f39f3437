#include "worker/raft/space.h"

#include <assert.h>

#include "worker/raft/configs.h"
#include "worker/raft/election.h"
#include "worker/raft/invariants.h"
#include "worker/raft/priority.h"
#include "worker/raft/progress.h"
#include "worker/raft/rounds.h"
#include "worker/raft/transfer.h"

/*
 * Nodes whose disk is full (docs/decisions/0009). The members report their free space in their answers to the leader.
 * Writes need a majority of voters with space, so that accepted writes can be stored. Everything else needs a normal
 * majority, so a cluster in which all disks are full still elects leaders and confirms reads. The leader sends a
 * member without space only entries that are already in its log and can't be committed without that member, and those
 * that its caller allows (raft_feed()).
 */

static bool member_has_space(const struct raft *r, const struct progress *p, struct instant now)
{
	return p->space == RAFT_SPACE_ENOUGH && is_heard(r, p, now);
}

static void count_space(struct raft *r, struct instant now)
{
	r->quorum_has_space =
	    quorum_passes(r, &config_now(r)->quorum, now, r->space == RAFT_SPACE_ENOUGH, member_has_space);
}

void note_space(struct raft *r, struct progress *p, uint8_t space, struct instant now)
{
	/* Unknown values of later versions count as the worst. */
	p->space = space < RAFT_SPACE_NONE ? (enum raft_space)space : RAFT_SPACE_NONE;
	p->answered = true;
	count_space(r, now);
}

/* A leader without space tries to transfer its leadership. Proposals fail during the attempt, so after a failed one
 * it waits for two election timeouts; clients are told the real reason in the meantime. */
static void yield(struct raft *r, struct instant now)
{
	struct progress *p;

	if (r->space == RAFT_SPACE_ENOUGH || r->transfer_to != 0 || !instant_passed(r->yield_at, now) ||
	    (p = priority_choose_successor(r, true)) == NULL)
		return;
	r->yield_at = instant_add(now, span_times(r->o.election, 2));
	begin_transfer(r, p, now);
}

void tick_space(struct raft *r, struct instant now)
{
	count_space(r, now);
	yield(r, now);
}

void raft_set_space(struct raft *r, enum raft_space space, struct instant now)
{
	bool shorter = r->space == RAFT_SPACE_ENOUGH && space != RAFT_SPACE_ENOUGH;

	r->space = space;
	if (r->role == RAFT_LEADER)
		tick_space(r, now);
	else if (shorter && !is_alone(r))
		reset_election(r, now);
	check(r);
}

void raft_feed(struct raft *r, uint64_t peer, uint64_t index)
{
	struct progress *p = progress_of(r, peer);

	assert(index <= r->log.last.index);
	if (p != NULL && index > p->fed_to)
		p->fed_to = index;
}

/* Is there space for writes? If too few voters are heard at all, space is not the reason why nothing is committed. */
bool takes_writes(const struct raft *r, struct instant now)
{
	return r->space == RAFT_SPACE_ENOUGH &&
	       (r->quorum_has_space || !quorum_is_heard(r, &config_now(r)->quorum, now));
}

uint64_t send_limit(const struct raft *r, const struct progress *p)
{
	uint64_t limit = p->next - 1;

	if (p->space == RAFT_SPACE_ENOUGH)
		return r->log.last.index;
	if (p->space == RAFT_SPACE_SHORT && p->fed_to > limit)
		limit = p->fed_to;
	/* A full member gets nothing else, except when its vote is needed to commit what is in the log. */
	if (r->quorum_has_space || r->log.commit == r->log.last.index ||
	    !quorum_has(&config_now(r)->quorum, p->id))
		return limit;
	if (p->space == RAFT_SPACE_SHORT)
		return r->log.last.index;
	/* It is nearly out of space: only entries that every log must have, up to the next write. */
	while (limit < r->log.last.index && limit + 1 >= r->log.first &&
	       raft_log_at(&r->log, limit + 1)->type != ENTRY_WRITE)
		limit++;
	return limit;
}

size_t count_acceptable(const struct raft *r, const struct entries *list, size_t held)
{
	if (r->space != RAFT_SPACE_NONE)
		return list->count;
	while (held < list->count && list->data[held].type != ENTRY_WRITE)
		held++;
	return held;
}

bool raft_accepts(const struct raft *r, struct instant now)
{
	return raft_confirmed(r, now) && !raft_is_handing_over(r) && raft_disk(r, now) != RAFT_DISK_HANGS &&
	       takes_writes(r, now);
}

bool raft_has_short_peer(const struct raft *r)
{
	for (size_t i = 0; i < r->peer_count; i++)
		if (r->peers[i].space == RAFT_SPACE_SHORT)
			return true;
	return false;
}
