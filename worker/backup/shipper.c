#include "worker/backup/shipper.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/backup/shipper_beat.h"
#include "worker/backup/shipper_reserve.h"
#include "worker/backup/shipper_results.h"
#include "worker/backup/shipper_inspection.h"

#define SLOW_MS 5000 /* without progress on the target; then another node may try */
#define HANG_MS 3000 /* without progress on the target; then a stop goes on */
#define BEAT_PROBATION_MS 600000
#define PRUNING_INTERVALS 30
#define IDLE_AGING_MS ((uint64_t)3600 * 1000) /* after the last write */

static bool is_shipper_stalled(struct shipper *s)
{
	return span_to_ms(uploader_stall(&s->deltas.uploader, shipper_now(s))) >= SLOW_MS;
}

/* The duty that answers it drives the next step. */
static void send_shipper_report(struct shipper *s)
{
	const struct backup_point point = shipper_is_placed(s) ? s->chain.point : (struct backup_point){ 0 };
	const bool is_healthy = shipper_is_placed(s) && s->failed == SHIPMENT_NONE && !is_shipper_stalled(s);
	/* On a slow target, nodes that took the turn from each other would never finish a file. */
	const bool insists =
	    s->stages.base == BASE_OWED || s->bases.kind == SHIPMENT_BASE || s->deltas.kind == SHIPMENT_DELTA;

	metric_set(s->env.metrics->backup_shipping, is_healthy);
	metric_set(
	    s->env.metrics->backup_has_gap, s->is_short || !instant_passed(s->gap_until, shipper_now(s)));
	metric_set(s->env.metrics->backup_unencrypted, s->is_unencrypted);
	s->env.report(s->env.arg, &(struct ipc_shipper){ .is_first = s->stages.turn == TURN_NEW,
				      .is_active = stages_have_turn(&s->stages),
				      .is_placed = shipper_is_placed(s),
				      .is_healthy = is_healthy,
				      .insists = insists,
				      .shipped = s->chain.shipped.index,
				      .index = point.index,
				      .revision = point.revision,
				      .age_ms = shipper_age_ms(s, point),
				      .wants_present = shipper_wants_present(s),
				      .target = s->o.target,
				      .timeline = s->chain.history.timeline,
				      .paid = s->paid,
				      .beat_ms = s->beat_ms,
				      .promised_revision = s->promise.revision,
				      .promised_ms = s->promise.time_ms,
				      .retention_ms = s->promise.retention_ms,
				      .is_leaving = s->stages.stop != STOP_NONE });
	shipper_note(s, EVENT_REPORTED);
	shipper_check(s);
}

static void on_shipment_ended(void *arg, const struct shipment_end *end)
{
	shipper_take_result(arg, end);
	send_shipper_report(arg);
}

void shipper_on_answer(struct shipper *s, const struct ipc_answer *a)
{
	const bool awaits_base = s->bases.kind == SHIPMENT_BASE && s->bases.file.end.index == 0;

	shipment_on_answer(&s->deltas, a);
	shipment_on_answer(&s->bases, a);
	/* The deltas do not wait for a first base to arrive, or the log could move on meanwhile. */
	if (awaits_base && s->chain.shipped.index == 0)
		s->chain.shipped = s->bases.file.end;
}

/* --- the next step --- */

/* An inspection would not see the base that is under way. */
static bool is_inspection_due(const struct shipper *s)
{
	return (!shipper_is_placed(s) || instant_passed(s->inspection_at, shipper_now(s))) &&
	       s->bases.kind != SHIPMENT_BASE;
}

static void advance_deltas(struct shipper *s)
{
	const struct backup_point shipped = s->chain.shipped;

	if (!shipment_is_idle(&s->deltas) || !instant_passed(s->delta_backoff.until, shipper_now(s)) ||
	    !instant_passed(s->gap_pause, shipper_now(s)))
		return;
	if (is_inspection_due(s)) {
		shipper_begin_inspection(s);
	} else if (shipper_can_beat(s)) {
		s->env.delta_target->spared_bytes = 0;
		shipper_begin_beat(s);
	} else if (shipped.index != 0 && shipped.index < s->duty.applied &&
		   (s->stages.stop != STOP_NONE || s->duty.is_urgent ||
		       instant_passed(s->delta_at, shipper_now(s)))) {
		s->delta_at = shipper_in(s, span_to_ms(s->o.interval) - shipper_tick_ms(s) / 2);
		shipment_send_delta(&s->deltas, s->chain.history, shipped);
	}
}

/* A second base of the same state must come last in a list, whatever the clocks say. */
static void begin_next_base(struct shipper *s)
{
	const struct backup_point last = s->chain.base.end;

	s->paying = s->duty.debt;
	shipment_send_base(&s->bases, s->chain.history, last.index == s->duty.applied ? last.time_ms + 1 : 0);
}

/* A jump of the clock counts when it has lasted for the retention, by which time the earlier files have expired anyway. The leader's clock
 * must agree too, or one clock that has always been fast would end all old chains. A return from a slow time is a jump too, because
 * bases may have that time's dates. */
static void begin_pruning(struct shipper *s)
{
	const uint64_t read_ms = shipper_read_clock(s, &s->prune_clock);
	const uint64_t steady_ms = MIN(read_ms, steady_clock_earliest(&s->prune_clock, shipper_now(s)));
	const uint64_t now_ms = steady_clock_latest(&s->prune_clock, shipper_now(s));
	const uint64_t doubted_ms = now_ms - MIN(steady_ms, s->duty.wall_ms + IDLE_AGING_MS);

	s->prune_at = INSTANT_NEVER;
	s->prune_pause = shipper_in(s, PRUNING_INTERVALS * span_to_ms(s->o.interval));
	/* With an earlier present in place of a longer retention, sound bases would seem to be of the future. */
	shipment_prune(
	    &s->bases, s->chain.history, now_ms, (uint64_t)span_to_ms(s->o.retention) + doubted_ms);
}

static bool has_one_base(const struct shipper *s)
{
	return s->chain.oldest_base.index == s->chain.base.end.index;
}

/* Nothing expires without a second base, which may be as large as the whole chain. The room goes to the deltas if that base fails all the
 * same, and to the last writes before a stop. */
static void spare_room_for_base(struct shipper *s)
{
	const bool spares =
	    s->deltas.kind == SHIPMENT_DELTA && has_one_base(s) && s->stages.stop == STOP_NONE;
	const uint64_t bytes = s->chain.base.size + s->chain.delta_bytes;

	s->second_base_fails &= has_one_base(s);
	s->env.delta_target->spared_bytes = spares && !s->second_base_fails ? bytes : 0;
}

/* On a slow target both are always due, so they take turns. A base that a restore needs does not wait. */
static bool does_pruning_go_first(const struct shipper *s)
{
	return s->owes_pruning && s->stages.base != BASE_OWED && shipper_is_continued(s) &&
	       !s->chain.is_forked;
}

static void advance_bases(struct shipper *s)
{
	if (!shipment_is_idle(&s->bases) || is_inspection_due(s) || s->deltas.kind == SHIPMENT_INSPECTION ||
	    s->deltas.kind == SHIPMENT_CHECK)
		return;
	/* A stop begins a base only if no delta would move the point. */
	if (s->stages.stop != STOP_NONE && (s->stages.base == BASE_FRESH || shipper_is_continued(s)))
		return;
	/* The retention ends the files with purged values only once a later base is there. */
	if (s->chain.base.end.revision < s->duty.purged)
		shipper_note(s, EVENT_BASE_WANTED);
	if (s->delta_lacks_room && has_one_base(s) && s->chain.point.index < s->duty.applied)
		shipper_note(s, EVENT_BASE_WANTED);
	if (s->stages.base != BASE_FRESH && instant_passed(s->base_backoff.until, shipper_now(s)) &&
	    !does_pruning_go_first(s))
		begin_next_base(s);
	else if (instant_passed(s->prune_at, shipper_now(s)))
		begin_pruning(s);
}

static void give_turn_up(struct shipper *s)
{
	if (shipper_is_placed(s))
		log_info("this node no longer ships the continuous backup");
	shipper_note(s, EVENT_TURN_TAKEN);
	metric_set(s->env.metrics->backup_shipping, 0);
	metric_set(s->env.metrics->backup_rival, 0);
	metric_set(s->env.metrics->backup_target_lacked, 0);
	s->is_short = s->is_unencrypted = false;
	s->beat_ms = 0;
	shipper_drop_troubles(s);
	shipment_cancel(&s->deltas);
	shipment_cancel(&s->bases);
}

void shipper_stand_down(struct shipper *s)
{
	give_turn_up(s);
	shipper_note(s, EVENT_SOURCE_GONE);
	/* The next consensus worker numbers its debts from 1 again. */
	s->paid = 0;
}

void shipper_on_duty(struct shipper *s, const struct ipc_duty *m)
{
	s->duty = *m;
	if (m->debt != 0 && m->debt != s->paid)
		shipper_note(s, EVENT_BASE_OWED);
	if (m->is_leaving && !m->ships)
		shipper_note(s, EVENT_STOP_ENDED);
	shipper_take_present(s);
	if (m->ships) {
		if (!stages_have_turn(&s->stages)) {
			shipper_note(s, EVENT_TURN_GIVEN);
			shipper_leave_reserve(s);
		}
		advance_deltas(s);
		spare_room_for_base(s);
		advance_bases(s);
	} else if (stages_have_turn(&s->stages)) {
		give_turn_up(s);
	} else if (s->stages.turn == TURN_UNTRIED && m->cluster != 0 && shipment_is_idle(&s->deltas)) {
		/* A wrong setting must show before this node is needed. */
		shipper_note(s, EVENT_TARGET_TRIED);
		shipper_begin_inspection(s);
	} else {
		shipper_look_if_due(s);
	}
	shipper_check(s);
}

static void limit_drain(struct shipper *s)
{
	const uint64_t progress = s->env.delta_target->progress + s->env.base_target->progress;

	if (progress != s->progress)
		s->hang_until = shipper_in(s, HANG_MS);
	s->progress = progress;
	if (instant_passed(instant_least(s->hang_until, s->drain_until), shipper_now(s)))
		shipper_note(s, EVENT_STOP_ENDED);
}

struct instant shipper_tick(struct shipper *s)
{
	shipper_read_clock(s, &s->prune_clock);
	if (shipper_has_trouble(s, SHIPMENT_INSPECTION) && shipment_is_idle(&s->deltas) &&
	    instant_passed(s->inspection_at, shipper_now(s)))
		shipper_note(s, EVENT_REFRESHED);
	shipment_tick(&s->deltas);
	shipment_tick(&s->bases);
	if (shipper_is_placed(s) && is_shipper_stalled(s))
		shipper_take_stall(s);
	if (s->stages.stop == STOP_DRAINING)
		limit_drain(s);
	send_shipper_report(s);
	return shipper_in(s, shipper_tick_ms(s));
}

void shipper_refresh(struct shipper *s)
{
	s->delta_backoff = s->base_backoff = (struct backoff){ 0 };
	shipper_note(s, EVENT_REFRESHED);
	s->failure_lines = (struct log_limit){ 0 };
	s->inspection_at = s->look.at = shipper_now(s);
	/* Without a heartbeat the other nodes can never confirm this one's target, so the operator's word counts. */
	if (s->o.heartbeat.ns == 0)
		metric_set(s->env.metrics->backup_target_lacked, 0);
}

void shipper_drain(struct shipper *s)
{
	shipper_note(s, EVENT_STOP_ASKED);
	s->drain_until = shipper_in(s, SHIPPER_DRAIN_MS);
	s->hang_until = shipper_in(s, HANG_MS);
	/* A target that has failed gets one more try. */
	if (s->failed != SHIPMENT_NONE)
		s->delta_backoff = s->base_backoff = (struct backoff){ 0 };
	if (s->stages.stop == STOP_DRAINING)
		send_shipper_report(s);
}

bool shipper_is_drained(const struct shipper *s)
{
	return s->stages.stop == STOP_DONE;
}

struct shipper *shipper_new(const struct shipper_options *o, const struct shipper_env *env)
{
	struct shipper *s = xcalloc(1, sizeof(*s));

	s->env = *env;
	s->o = *o;
	s->prune_clock.probation = o->retention;
	s->beat_clock.probation = span_ms(BEAT_PROBATION_MS);
	s->deltas = s->bases = (struct shipment){ .env = &s->env, .ended = on_shipment_ended, .arg = s };
	s->bases.id = 1;
	shipment_start(&s->deltas, "deltas", env->delta_target, &s->o.recipients);
	shipment_start(&s->bases, "bases", env->base_target, &s->o.recipients);
	return s;
}

void shipper_free(struct shipper *s)
{
	uploader_fini(&s->deltas.uploader);
	uploader_fini(&s->bases.uploader);
	free(s);
}
