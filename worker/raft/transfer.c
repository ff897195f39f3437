#include "worker/raft/transfer.h"

#include "worker/raft/configs.h"
#include "worker/raft/election.h"
#include "worker/raft/outbox.h"
#include "worker/raft/pace.h"
#include "worker/raft/priority.h"
#include "worker/raft/progress.h"

/* Leadership transfer (§3.10), so that a planned stop doesn't leave the cluster without a leader for an election
 * timeout. */

void begin_transfer(struct raft *r, const struct progress *p, struct instant now)
{
	r->transfer_to = p->id;
	r->transfer_told = r->transfer_is_offer = false;
	r->transfer_until = instant_add(now, pace_patience(r, p, now));
}

enum err raft_transfer(struct raft *r, uint64_t target, struct instant now)
{
	struct progress *p;

	if (r->role != RAFT_LEADER)
		return ERR_NOT_LEADER;
	if (raft_is_handing_over(r))
		return ERR_BUSY;
	/* A voter with space is preferred; without one, any will do. */
	p = target == 0 ? priority_choose_successor(r, true) : progress_of(r, target);
	if (p == NULL && target == 0)
		p = priority_choose_successor(r, false);
	if (p == NULL || p->quarantined || !voter_set_has(&config_now(r)->quorum.incoming, p->id))
		return ERR_NOT_FOUND;
	/* A target with a full disk could not accept writes, which this leader can. */
	if (target != 0 && p->space != RAFT_SPACE_ENOUGH && r->space == RAFT_SPACE_ENOUGH)
		return ERR_NOT_FOUND;
	begin_transfer(r, p, now);
	return ERR_OK;
}

/* Hands over to a voter with a better disk (E16). Returns false if this node no longer leads. */
static bool yield_for_disk(struct raft *r, struct instant now)
{
	struct stall *s = &r->pace.stall;
	const struct progress *better = r->transfer_to == 0 ? pace_seek_better(r, now) : NULL;

	if (better == NULL)
		return true;
	/* The transfer has failed. The others elect a leader when they hear none. */
	if (s->gives_way) {
		become_follower(r, r->hard.term, 0, now);
		return false;
	}
	s->gives_way = true;
	begin_transfer(r, better, now);
	return true;
}

void raft_set_sync(struct raft *r, struct instant since, struct instant now)
{
	r->now = now;
	pace_note_sync(r, since, now);
	if (r->role == RAFT_LEADER)
		yield_for_disk(r, now);
}

/* Tells the target to start its election when it has the whole log: with less it could lose. A quarantined leader without a
 * target takes the first voter that gets there. */
void drive_transfer(struct raft *r)
{
	const struct progress *p = r->transfer_to != 0 ? progress_of(r, r->transfer_to)
				   : r->quarantined    ? priority_choose_successor(r, false)
						       : NULL;

	if (p == NULL || p->match != r->log.last.index)
		return;
	if (r->transfer_to == 0)
		begin_transfer(r, p, r->now);
	if (r->transfer_told)
		return;
	r->transfer_told = true;
	/* A pre-vote that nobody asked for marks an offer. */
	if (r->transfer_is_offer)
		send_now(r, RAFT_PREVOTE_ANSWER, p->id)->prevote_answer.granted = true;
	send_now(r, RAFT_TIMEOUT_NOW, p->id);
}

static void give_up_transfer(struct raft *r)
{
	struct progress *p = progress_of(r, r->transfer_to);

	if (p != NULL)
		p->failed_transfers++;
	r->transfer_to = 0;
}

/* If the target is dead or lags, the transfer ends when its time is up, and this leader goes on (T2). Without a trusted
 * state it steps down instead. Returns false if it did. */
bool tick_transfer(struct raft *r, struct instant now)
{
	if (r->transfer_to != 0 && instant_passed(r->transfer_until, now))
		give_up_transfer(r);
	if (r->transfer_to != 0 || !r->quarantined || !instant_passed(r->resign_at, now))
		return yield_for_disk(r, now);
	become_follower(r, r->hard.term, 0, now);
	return false;
}

bool raft_is_handing_over(const struct raft *r)
{
	return r->transfer_to != 0 || (r->quarantined && r->role == RAFT_LEADER);
}
