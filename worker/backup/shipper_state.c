#include "worker/backup/shipper_state.h"

#include <sys/param.h>

#define TICK_MS_MAX 500
#define BASE_AGE_MS_MAX ((int64_t)24 * 3600 * 1000)

struct instant shipper_now(const struct shipper *s)
{
	return s->env.clock(s->env.arg);
}

struct instant shipper_in(const struct shipper *s, int64_t ms)
{
	return instant_add(shipper_now(s), span_ms(ms));
}

uint64_t shipper_read_clock(const struct shipper *s, struct steady_clock *c)
{
	return steady_clock_read(c, shipper_now(s), s->env.wall_clock(s->env.arg));
}

int64_t shipper_tick_ms(const struct shipper *s)
{
	const int64_t interval_ms = span_to_ms(s->o.interval);

	return interval_ms / howmany(interval_ms, TICK_MS_MAX);
}

uint64_t shipper_age_ms(const struct shipper *s, struct backup_point p)
{
	const uint64_t now_ms = s->env.wall_clock(s->env.arg);

	return now_ms - MIN(now_ms, p.time_ms);
}

bool shipper_is_placed(const struct shipper *s)
{
	return s->stages.turn == TURN_SHIPPING;
}

bool shipper_is_continued(const struct shipper *s)
{
	return s->chain.point.index != 0 && s->chain.shipped.index != 0 &&
	       s->chain.shipped.index <= s->chain.point.index;
}

uint64_t shipper_base_age_ms(const struct shipper *s)
{
	return (uint64_t)MIN(span_to_ms(s->o.retention) / 2, BASE_AGE_MS_MAX);
}

/* Files end by age only when a newer base has taken their place. A base that a wrong clock has dated far ahead would never grow old. */
bool shipper_is_chain_too_long(const struct shipper *s)
{
	const struct target_inspection *c = &s->chain;
	const uint64_t base_ms = c->base.end.time_ms, point_ms = c->point.time_ms;

	return c->weight > MAX(c->base.size, s->o.chain_weight) ||
	       MAX(base_ms, point_ms) - MIN(base_ms, point_ms) > shipper_base_age_ms(s);
}

void shipper_promise_from(struct shipper *s, struct backup_point oldest)
{
	if (oldest.revision >= s->promise.revision)
		s->promise =
		    (struct backup_promise){ .revision = oldest.revision, .time_ms = oldest.time_ms };
	s->promise.retention_ms = (uint64_t)span_to_ms(s->o.retention);
}

void shipper_note(struct shipper *s, enum stage_event e)
{
	stages_take(&s->stages, e, 0);
}

void shipper_check(const struct shipper *s)
{
	const enum shipment_kind small = s->deltas.kind, large = s->bases.kind;
	const struct target_inspection *c = &s->chain;

	assert(small != SHIPMENT_BASE && small != SHIPMENT_PRUNE && small != SHIPMENT_LOOK);
	assert(large == SHIPMENT_NONE || large == SHIPMENT_BASE || large == SHIPMENT_PRUNE ||
	       large == SHIPMENT_LOOK);
	/* Without the turn, it only looks at the target. */
	assert(stages_have_turn(&s->stages) || ((large == SHIPMENT_NONE || large == SHIPMENT_LOOK) &&
						   (small == SHIPMENT_NONE || small == SHIPMENT_INSPECTION)));
	/* A file goes only into a history whose end has been checked. */
	assert(small != SHIPMENT_DELTA ||
	       (shipper_is_placed(s) && backup_history_equal(s->deltas.history, c->history)));
	assert(large != SHIPMENT_BASE ||
	       (shipper_is_placed(s) && backup_history_equal(s->bases.history, c->history)));
	/* An inspection would not see the base that is under way. */
	assert(large != SHIPMENT_BASE || (small != SHIPMENT_INSPECTION && small != SHIPMENT_CHECK));
	assert(small != SHIPMENT_DELTA || s->deltas.after.index == c->shipped.index);
	assert((c->point.index != 0) == (c->base.end.index != 0) && c->point.index >= c->base.end.index);
	assert(small != SHIPMENT_BEAT || (shipper_is_placed(s) && c->point.index != 0));
	assert(s->stages.beat == BEAT_UNCONFIRMED || shipper_is_placed(s));
	assert(s->stages.turn != TURN_NEW || s->stages.stop != STOP_DRAINING);
	assert(s->failed != SHIPMENT_PRUNE);
}
