#include "worker/replica/requests/writes/throttle.h"

#include <inttypes.h>

#include "common/report/log.h"
#include "worker/replica/log/compaction.h"
#include "worker/replica/log/log_files.h"

#define STEP_MS 20 /* how often waiting writes are checked */

struct throttle {
	bool on;
	struct instant since, filled;
	/* Bytes that may be proposed now; negative after a write that was larger than the rest. */
	int64_t tokens;
	uint64_t held; /* the number of writes that have waited since throttling began */
};

void throttle_init(struct replica *r)
{
	r->throttle = xcalloc(1, sizeof(*r->throttle));
}

bool throttle_is_on(const struct replica *r)
{
	return r->throttle->on;
}

void throttle_note_held(struct replica *r)
{
	r->throttle->held++;
}

bool throttle_admits(const struct replica *r)
{
	return !r->throttle->on || r->throttle->tokens > 0;
}

void throttle_spend(struct replica *r, size_t bytes)
{
	if (r->throttle->on)
		r->throttle->tokens -= (int64_t)bytes;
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
	/* Throttling ends one segment below the limit at which it begins. Otherwise each new segment would switch it
	 * on and off. */
	uint64_t limit = compaction_budget_with_images(r) - (r->throttle->on ? r->o.segment_bytes : 0);
	bool wanted = leads(r) && log_disk_bytes(r) > limit;

	if (wanted && !r->throttle->on)
		begin_throttling(r);
	else if (!wanted && r->throttle->on)
		end_throttling(r);
	if (r->throttle->on)
		refill(r);
}

struct instant throttle_refill_at(const struct replica *r)
{
	return r->throttle->on ? instant_add(r->throttle->filled, span_ms(STEP_MS)) : INSTANT_NEVER;
}
