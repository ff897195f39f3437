#include "worker/raft/standstill.h"

#include <sys/param.h>

#include "worker/raft/configs.h"
#include "worker/raft/priority.h"
#include "worker/raft/progress.h"

/* In steps. A follower begins to apply an entry later than its leader, so it declines sooner than the leader offers. */
#define OFFER_STEPS 10
#define DECLINE_STEPS 5
/* By then a new leader knows which voters are silent or full. */
#define SETTLE_STEPS 2
/* The pause after an offer doubles this often, as long as no write is committed. */
#define DOUBLINGS_MAX 8

/* A step is an election timeout, or a write to the log if that is slower. */
static bool steps_passed(const struct raft *r, struct instant since, int steps, struct instant now)
{
	struct span step = { MAX(r->o.election.ns, raft_write_time(r, now).ns) };

	return instant_passed(instant_add(since, span_times(step, steps)), now);
}

static void note_wait(struct index_wait *w, bool is_on, uint64_t index, struct instant now)
{
	if (is_on != w->is_on || index != w->index)
		*w = (struct index_wait){ is_on, index, now };
}

void standstill_watch(struct raft *r)
{
	bool lacks_quorum = !r->quorum_has_space || r->log.commit < r->log.last.index;

	note_wait(&r->standstill.state, r->state_at < r->log.applied, r->state_at, r->now);
	/* What is committed on full disks is no progress, because writes are still refused. */
	note_wait(&r->standstill.quorum, r->role == RAFT_LEADER && lacks_quorum,
	    r->quorum_has_space ? r->log.commit : 0, r->now);
}

static bool is_settled_leader(const struct raft *r, struct instant now)
{
	return r->role == RAFT_LEADER && steps_passed(r, r->led_since, SETTLE_STEPS, now);
}

/* Deletes are committed on full disks too, and only a leader knows whether other writes would be. */
void standstill_note_write(struct raft *r)
{
	if (r->standstill.doublings > 0 && is_settled_leader(r, r->now) && r->quorum_has_space)
		r->standstill.doublings = 0;
}

static bool has_waited(const struct raft *r, const struct index_wait *w, int steps, struct instant now)
{
	return w->is_on && steps_passed(r, w->since, steps, now);
}

bool standstill_is_shared(const struct raft *r, struct instant now)
{
	return has_waited(r, &r->standstill.state, DECLINE_STEPS, now);
}

/* A member that is catching up counts, because another leader would have to begin its image again. */
static bool is_helping(const struct raft *r, const struct progress *p, struct instant now)
{
	return is_heard(r, p, now) && p->space == RAFT_SPACE_ENOUGH &&
	       (p->match == r->log.last.index || p->state == PROGRESS_IMAGE ||
		   !steps_passed(r, p->matched, DECLINE_STEPS, now));
}

static bool may_help_another(const struct raft *r, const struct progress *p, struct instant now)
{
	return !is_heard(r, p, now) || is_helping(r, p, now);
}

/* Another leader can commit more only with voters that this one does not reach. */
static bool needs_unheard_voters(const struct raft *r, struct instant now)
{
	const struct quorum *q = &config_now(r)->quorum;

	return !quorum_passes(r, q, now, true, is_helping) &&
	       quorum_passes(r, q, now, true, may_help_another);
}

const struct progress *standstill_seek_successor(struct raft *r, struct instant now)
{
	struct standstill *s = &r->standstill;
	const struct progress *p;

	standstill_watch(r);
	if (!has_waited(r, &s->state, OFFER_STEPS, now) &&
	    !(has_waited(r, &s->quorum, OFFER_STEPS, now) && needs_unheard_voters(r, now)))
		return NULL;
	p = priority_choose_successor(r, true);
	if (p == NULL || !is_helping(r, p, now) || !is_settled_leader(r, now))
		return NULL;
	/* A stuck node may be elected again and again. Its offers cannot go round, because stuck voters decline. */
	if (has_waited(r, &s->state, OFFER_STEPS, now) && s->offered.ns < r->led_since.ns)
		s->doublings = 0;
	else if (!steps_passed(r, s->offered, OFFER_STEPS << s->doublings, now))
		return NULL;
	s->offered = now;
	s->doublings = MIN(s->doublings + 1, DOUBLINGS_MAX);
	return p;
}
