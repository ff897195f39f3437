#include "worker/replica/requests/throttle.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/queue.h>

#include "common/report/log.h"
#include "worker/replica/requests/forward.h"
#include "worker/replica/requests/pending.h"
#include "worker/replica/requests/proposal.h"
#include "worker/replica/log/compaction.h"
#include "worker/replica/log/log_files.h"

#define STEP_MS 20 /* how often waiting writes are checked */

struct held_write {
	uint64_t from, term, number; /* as in the FORWARD message */
	struct instant until;
	struct blob *command;
	TAILQ_ENTRY(held_write) link;
};

struct throttle {
	bool on;
	struct instant since, filled;
	/* Bytes that may be proposed now; negative after a write that was larger than the rest. */
	int64_t tokens;
	uint64_t held; /* the number of writes that have waited since throttling began */
	TAILQ_HEAD(, held_write) forwarded;
	size_t count;
	uint64_t bytes; /* of the forwarded ones */
	struct instant late_at; /* when to look for expired ones again */
};

void throttle_init(struct replica *r)
{
	r->throttle = xcalloc(1, sizeof(*r->throttle));
	TAILQ_INIT(&r->throttle->forwarded);
}

bool throttle_is_on(const struct replica *r)
{
	return r->throttle->on;
}

void throttle_note_held(struct replica *r)
{
	r->throttle->held++;
}

static void drop_write(struct replica *r, struct held_write *w)
{
	struct throttle *s = r->throttle;

	TAILQ_REMOVE(&s->forwarded, w, link);
	s->count--;
	s->bytes -= w->command->size;
	blob_unref(w->command);
	free(w);
}

static void drop_held(struct replica *r)
{
	while (r->throttle->count > 0)
		drop_write(r, TAILQ_FIRST(&r->throttle->forwarded));
}

void throttle_fini(struct replica *r)
{
	drop_held(r);
	free(r->throttle);
}

/* Must a new write be queued? Writes keep their order: while some are queued, later ones are queued behind them, even
 * after throttling has ended. */
bool throttle_holds(const struct replica *r)
{
	return r->throttle->on || r->throttle->count > 0 || pending_first(r->pendings, STAGE_HELD) != NULL;
}

bool throttle_hold_forward(struct replica *r, uint64_t from, const struct peer_forward *m, struct span left)
{
	struct throttle *s = r->throttle;
	struct held_write *w;

	if (s->count >= r->o.requests_max || s->bytes + m->command.size > r->o.request_bytes_max)
		return false;
	w = xcalloc(1, sizeof(*w));
	*w = (struct held_write){ .from = from,
		.term = m->term,
		.number = m->number,
		.until = instant_add(r->now, left),
		.command = blob_new(m->command) };
	TAILQ_INSERT_TAIL(&s->forwarded, w, link);
	s->count++;
	s->bytes += w->command->size;
	s->held++;
	return true;
}

void throttle_leader_changed(struct replica *r)
{
	if (!leads(r))
		drop_held(r);
}

/* --- the rate --- */

/* A minimum in bytes per second, so that writes continue with very small segments, too. */
#define RATE_LEAST 1024

/* Returns bytes per second. The rate falls from a sixteenth of a segment to a thousandth, which it reaches when the
 * log has exceeded its limit by an eighth. */
static int64_t rate(const struct replica *r)
{
	uint64_t bytes = log_disk_bytes(r), limit = compaction_budget_with_images(r);
	uint64_t most = r->o.segment_bytes / 16, least = r->o.segment_bytes / 1024, over;

	if (least < RATE_LEAST)
		least = RATE_LEAST;
	if (bytes <= limit)
		return (int64_t)most;
	over = (bytes - limit) * 1000 / (limit / 8);
	return (int64_t)(over >= 1000 ? least : least + (most - least) * (1000 - over) / 1000);
}

static void refill(struct replica *r)
{
	struct throttle *s = r->throttle;
	int64_t per_second = rate(r), most = per_second * STEP_MS / 1000;
	int64_t us = instant_between(s->filled, r->now).ns / 1000;

	s->filled = r->now;
	/* At most a second's worth, which also prevents an overflow after a long pause. */
	s->tokens += us < 1000000 ? per_second * us / 1000000 : per_second;
	/* Unused tokens are not saved up, or a burst would follow a quiet time. */
	if (s->tokens > most)
		s->tokens = most;
}

/* --- proposing --- */

/* The other node must receive the refusal before it gives up. The list is ordered by arrival, not by time left, so
 * all are checked. */
static void refuse_late(struct replica *r)
{
	struct held_write *w, *next;

	for (w = TAILQ_FIRST(&r->throttle->forwarded); w != NULL; w = next) {
		next = TAILQ_NEXT(w, link);
		if (!instant_passed(w->until, r->now))
			continue;
		send_refuse(r, w->from, w->term, w->number, ERR_BUSY);
		drop_write(r, w);
	}
}

/* Returns false if raft takes no more writes now. */
static bool propose_forwarded(struct replica *r)
{
	struct held_write *w = TAILQ_FIRST(&r->throttle->forwarded);
	struct raft_pos pos;
	enum err e = propose_command(r, blob_bytes(w->command), &pos);

	/* Too much is under way. The write keeps its place, and the next turn tries again. */
	if (e == ERR_BUSY || e == ERR_LIMITED)
		return false;
	if (e == ERR_OK)
		r->throttle->tokens -= (int64_t)w->command->size;
	else
		send_refuse(r, w->from, w->term, w->number, e);
	drop_write(r, w);
	return true;
}

static bool propose_own(struct replica *r)
{
	struct pending *p = pending_first(r->pendings, STAGE_HELD);
	size_t size = p->data->size;

	if (propose_write(r, p) != ERR_OK)
		return false;
	r->throttle->tokens -= (int64_t)size;
	return true;
}

/* Alternates between forwarded writes and this node's own, so that neither waits for all of the other. */
static void propose_held(struct replica *r)
{
	bool any = true;

	/* A write may overdraw the tokens: otherwise one larger than the refill would wait forever. */
	while (any && (!r->throttle->on || r->throttle->tokens > 0)) {
		any = r->throttle->count > 0 && propose_forwarded(r);
		if (pending_first(r->pendings, STAGE_HELD) != NULL)
			any = propose_own(r) || any;
	}
}

/* --- beginning and end --- */

static void begin_throttling(struct replica *r)
{
	struct throttle *s = r->throttle;

	s->on = true;
	s->since = s->filled = r->now;
	s->tokens = 0;
	s->held = 0;
	log_warnx("the log exceeds its budget: writes are slowed until it can be compacted bytes=%" PRIu64
		  " budget=%" PRIu64 " image_budget=%" PRIu64,
	    log_disk_bytes(r), compaction_budget(r), compaction_budget_with_images(r) - compaction_budget(r));
}

static void end_throttling(struct replica *r)
{
	struct throttle *s = r->throttle;

	s->on = false;
	log_info("writes are no longer slowed bytes=%" PRIu64 " after=%" PRId64 "ms held=%" PRIu64,
	    log_disk_bytes(r), span_to_ms(instant_between(s->since, r->now)), s->held);
}

void throttle_turn(struct replica *r)
{
	bool leading = leads(r);
	/* Throttling ends one segment below the limit at which it begins. Otherwise each new segment would switch it
	 * on and off. */
	uint64_t limit = compaction_budget_with_images(r) - (r->throttle->on ? r->o.segment_bytes : 0);
	bool wanted = leading && log_disk_bytes(r) > limit;

	if (wanted && !r->throttle->on)
		begin_throttling(r);
	else if (!wanted && r->throttle->on)
		end_throttling(r);
	if (!leading)
		return;
	if (instant_passed(r->throttle->late_at, r->now)) {
		r->throttle->late_at = instant_add(r->now, span_ms(STEP_MS));
		refuse_late(r);
	}
	if (r->throttle->on)
		refill(r);
	/* In a dispute the leader accepts no writes; those that wait are proposed when it is over. */
	if (r->disputed == 0)
		propose_held(r);
}

struct instant throttle_deadline(const struct replica *r)
{
	bool waits = r->throttle->count > 0 || pending_first(r->pendings, STAGE_HELD) != NULL;

	struct instant late_at = r->throttle->count > 0 ? r->throttle->late_at : INSTANT_NEVER;

	return waits && r->throttle->on ? instant_add(r->throttle->filled, span_ms(STEP_MS)) : late_at;
}
