#include "worker/backup/shipper_beat.h"

#include <sys/param.h>

#define FRESH_MS 5000 /* after an inspection; until then the files need no second list */
#define RETRY_MS 1000 /* after files that were not as expected */

bool shipper_wants_present(const struct shipper *s)
{
	return s->o.heartbeat.ns > 0 && s->stages.stop == STOP_NONE && shipper_is_placed(s) &&
	       s->chain.point.index != 0 && s->stages.beat == BEAT_UNCONFIRMED &&
	       instant_passed(s->beat_at, shipper_now(s));
}

/* A restore trusts the time, so one clock that is fast must not get into it. */
void shipper_take_present(struct shipper *s)
{
	const uint64_t own_ms = shipper_read_clock(s, &s->beat_clock);

	if (s->duty.present_index == 0 || !shipper_wants_present(s))
		return;
	shipper_note(s, EVENT_BEAT_CONFIRMED);
	s->present = (struct backup_point){ .index = s->duty.present_index,
		.time_ms = MIN(s->duty.present_ms, own_ms) };
	/* The next present takes a tick to come. */
	s->beat_at = shipper_in(s, span_to_ms(s->o.heartbeat) - 3 * shipper_tick_ms(s) / 2);
}

bool shipper_can_beat(const struct shipper *s)
{
	return s->stages.beat == BEAT_CONFIRMED && s->stages.stop == STOP_NONE &&
	       s->chain.point.index >= s->present.index;
}

void shipper_begin_beat(struct shipper *s)
{
	const uint64_t now_ms = s->env.wall_clock(s->env.arg);
	const bool is_inspected = span_to_ms(instant_between(s->inspected, shipper_now(s))) <
				  MIN(span_to_ms(s->o.heartbeat), FRESH_MS);
	struct heartbeat h = { .complete = s->chain.point,
		.shipper = s->duty.node,
		.sequence = ++s->beats,
		/* While the cluster is busy, a heartbeat waits for the next delta. */
		.period_ms = (uint64_t)MAX(span_to_ms(s->o.heartbeat), span_to_ms(s->o.interval)),
		.written_ms = MAX(now_ms, s->duty.wall_ms),
		.promise = s->promise,
		.sizes = s->sizes };

	h.complete.time_ms = s->present.time_ms;
	shipper_note(s, EVENT_BEAT_OVER);
	shipment_beat(&s->deltas, s->chain.history,
	    (struct beat){ h, s->chain.oldest_base.index, s->chain.base.end.index, s->verified,
		.is_founded = is_inspected });
}

void shipper_take_beat(struct shipper *s, const struct beat *b)
{
	if (b->has_cut_base)
		s->inspection_at = shipper_now(s);
	if (b->is_founded) {
		s->verified = b->verified;
		return;
	}
	s->inspection_at = shipper_now(s);
	s->beat_at = instant_least(s->beat_at, shipper_in(s, RETRY_MS));
}
