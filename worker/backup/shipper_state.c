#include "worker/backup/shipper_state.h"

#include <sys/param.h>

#define TICK_MS_MAX 500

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

void shipper_note(struct shipper *s, enum stage_event e)
{
	stages_take(&s->stages, e, 0);
}

void shipper_check(const struct shipper *s)
{
	const enum shipment_kind small = s->deltas.kind, large = s->bases.kind;
	const struct target_survey *c = &s->chain;

	assert(small != SHIPMENT_BASE && small != SHIPMENT_PRUNE);
	assert(large == SHIPMENT_NONE || large == SHIPMENT_BASE || large == SHIPMENT_PRUNE);
	/* Without the turn, it only looks at the target. */
	assert(stages_have_turn(&s->stages) ||
	       (large == SHIPMENT_NONE && (small == SHIPMENT_NONE || small == SHIPMENT_SURVEY)));
	/* A file goes only into a history whose end has been checked. */
	assert(small != SHIPMENT_DELTA ||
	       (shipper_is_placed(s) && backup_history_equal(s->deltas.history, c->history)));
	assert(large != SHIPMENT_BASE ||
	       (shipper_is_placed(s) && backup_history_equal(s->bases.history, c->history)));
	/* A survey would not see the base that is under way. */
	assert(large != SHIPMENT_BASE || (small != SHIPMENT_SURVEY && small != SHIPMENT_CHECK));
	assert(small != SHIPMENT_DELTA || s->deltas.after.index == c->shipped.index);
	assert((c->point.index != 0) == (c->base.end.index != 0) && c->point.index >= c->base.end.index);
	assert(small != SHIPMENT_BEAT || (shipper_is_placed(s) && c->point.index != 0));
	assert(s->stages.beat == BEAT_UNCONFIRMED || shipper_is_placed(s));
	assert(s->failed != SHIPMENT_PRUNE);
}
