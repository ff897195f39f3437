#include "worker/raft/progress.h"

#include <stdlib.h>

#include "worker/raft/configs.h"

struct progress *progress_of(const struct raft *r, uint64_t id)
{
	for (size_t i = 0; i < r->peer_count; i++)
		if (r->peers[i].id == id)
			return &r->peers[i];
	return NULL;
}

unsigned priority_of(const struct raft *r, uint64_t id)
{
	for (size_t i = 0; i < r->priority_count; i++)
		if (r->priorities[i].id == id)
			return r->priorities[i].priority;
	return 0;
}

/* Members that stay keep their progress. New ones count as not heard yet. */
void follow_config(struct raft *r)
{
	const struct raft_config *c = config_now(r);
	struct progress *next = xcalloc(c->count, sizeof(*next));
	size_t count = 0;

	for (size_t i = 0; i < c->count; i++) {
		const struct progress *known = progress_of(r, c->members[i]);

		if (c->members[i] == r->o.self)
			continue;
		next[count++] = known != NULL
				    ? *known
				    : (struct progress){ .id = c->members[i], .next = r->log.last.index + 1 };
	}
	free(r->peers);
	r->peers = next;
	r->peer_count = count;
}

void probe(struct progress *p, uint64_t next)
{
	p->state = PROGRESS_PROBE;
	p->next = next;
	p->paused = p->nudge = false;
	p->window_count = p->window_bytes = 0;
}

bool window_full(const struct raft *r, const struct progress *p)
{
	return p->window_count == WINDOW_MESSAGES || p->window_bytes >= r->o.window_bytes_max;
}

void need_image(struct progress *p)
{
	probe(p, p->match + 1);
	p->state = PROGRESS_IMAGE;
}

/* An answer to a round before the image was over describes the replaced state, so it is ignored. */
void note_quarantined(struct progress *p, bool quarantined, uint64_t round)
{
	if (round > p->image_round)
		p->quarantined = quarantined;
}

bool is_heard(const struct raft *r, const struct progress *p, struct instant now)
{
	return !instant_passed(instant_add(p->heard, r->o.election), now);
}

bool is_answering(const struct raft *r, const struct progress *p, struct instant now)
{
	return p->answered && is_heard(r, p, now);
}

struct progress_question {
	const struct raft *r;
	struct instant now;
	bool self;
	progress_check *check;
};

static enum quorum_vote vote_by_progress(void *arg, uint64_t id)
{
	const struct progress_question *q = arg;
	const struct progress *p = progress_of(q->r, id);

	if (id == q->r->o.self)
		return q->self ? VOTE_YES : VOTE_NO;
	return p != NULL && q->check(q->r, p, q->now) ? VOTE_YES : VOTE_NO;
}

bool quorum_passes(
    const struct raft *r, const struct quorum *quorum, struct instant now, bool self, progress_check *check)
{
	struct progress_question q = { r, now, self, check };

	return quorum_decide(quorum, vote_by_progress, &q) == QUORUM_WON;
}

bool quorum_is_heard(const struct raft *r, const struct quorum *quorum, struct instant now)
{
	return quorum_passes(r, quorum, now, true, is_heard);
}

/* Equals take turns, because a voter may answer heartbeats and yet never take over. */
static bool is_further(const struct progress *a, const struct progress *b)
{
	return a->match != b->match ? a->match > b->match : a->failed_transfers < b->failed_transfers;
}

bool may_succeed(const struct raft *r, const struct progress *p, bool space)
{
	if (p->down || p->quarantined || !voter_set_has(&config_now(r)->quorum.incoming, p->id))
		return false;
	return is_heard(r, p, r->now) && (!space || (p->answered && p->space == RAFT_SPACE_ENOUGH));
}

struct progress *furthest(const struct raft *r, bool space)
{
	struct progress *best = NULL;

	for (size_t i = 0; i < r->peer_count; i++) {
		struct progress *p = &r->peers[i];

		if (may_succeed(r, p, space) && (best == NULL || is_further(p, best)))
			best = p;
	}
	return best;
}
