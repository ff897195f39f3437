#include "worker/standby/lookout.h"

#include <sys/param.h>

#include "worker/backup/chain/restore_plan.h"

#define INSPECTION_INTERVALS 10
#define INSPECTION_MS_MAX 10000
#define SCRUB_PARTS 10 /* a scrub takes this part of each interval */
#define SCRUB_MS_MAX 1000 /* a promotion waits meanwhile */
/* For a heartbeat that the files have left behind. A jump of the primary's clock looks the same, so it gets a short wait all the same. */
#define DOUBTED_PERIOD_MS_MAX 10000

static struct instant lookout_now(const struct lookout *l)
{
	return l->env->clock(l->env->arg);
}

static struct inventory *inventory_of_lookout(struct lookout *l)
{
	return &l->catch_up.playback.inventory;
}

/* After a bad file the state may lie beyond the last good point. */
static void describe_view(const struct lookout *l, struct view *v)
{
	const struct catch_up *c = &l->catch_up;

	v->history = c->playback.inventory.history;
	v->point = c->state.kv != NULL ? c->playback.reached : (struct backup_point){ 0 };
	v->point.revision = c->state.kv != NULL ? kv_meta(c->state.kv)->revision : 0;
	v->horizon = catch_up_horizon(c);
	v->has_heartbeat = heartbeat_counts(&c->heartbeat, v->horizon);
	v->heartbeat = c->heartbeat;
	v->overdue_at = l->overdue_at;
	v->rival = rivals_foremost(&l->rivals);
	v->current_ms = l->rivals.current_ms;
}

void lookout_open(
    struct lookout *l, const struct standby_env *env, const struct standby_options *o, struct view *out)
{
	const int64_t interval_ms = span_to_ms(o->interval);

	*l = (struct lookout){ .env = env,
		.inspection_period = span_ms(MIN(INSPECTION_INTERVALS * interval_ms, INSPECTION_MS_MAX)),
		.scrub_period = o->scrub,
		.scrub_slice = span_ms(MIN(interval_ms / SCRUB_PARTS, SCRUB_MS_MAX)),
		.grace = span_ms(interval_ms + STANDBY_QUIET_MS) };
	catch_up_open(&l->catch_up, env, o->history);
	rivals_get(&l->rivals, inventory_of_lookout(l)->history, o->sightings);
	describe_view(l, out);
}

void lookout_close(struct lookout *l)
{
	catch_up_close(&l->catch_up);
	rivals_free(&l->rivals);
}

void view_free(struct view *v)
{
	buf_free(&v->why);
	buf_free(&v->doubts);
	buf_free(&v->who);
}

static void note_view_failure(struct lookout *l, struct view *v)
{
	v->has_failed = true;
	buf_clear(&v->why);
	if (l->catch_up.state.is_damaged)
		buf_append_text(&v->why, "its state is corrupt, which may stop a promoted node, and no full "
					 "backup has replaced it: ");
	buf_append(&v->why, buf_bytes(&inventory_of_lookout(l)->target->why));
}

/* --- the own history --- */

static void time_next_heartbeat(struct lookout *l, bool is_first)
{
	const struct heartbeat *h = &l->catch_up.heartbeat;
	const bool is_doubted = is_first && !heartbeat_counts(h, catch_up_horizon(&l->catch_up));
	const struct span period =
	    span_ms((int64_t)MIN(h->period_ms, is_doubted ? DOUBTED_PERIOD_MS_MAX : UINT32_MAX));

	/* The next one may take two periods when all is well, and then another node may have to step in. */
	l->overdue_at =
	    instant_add(lookout_now(l), (struct span){ 2 * period.ns + MAX(period.ns, l->grace.ns) });
}

/* What it finds after an absence may be old, and is no sign of life. */
static void follow_own_history(struct lookout *l, struct view *v)
{
	struct catch_up *c = &l->catch_up;
	const struct heartbeat before = c->heartbeat;
	const uint64_t index = c->playback.reached.index;
	const bool had_read = c->has_read_heartbeat;
	const enum err e = catch_up_run(c, v->has_inspected);
	const bool has_beaten = c->heartbeat.complete.index != 0 &&
				(before.complete.index == 0 || c->heartbeat.shipper != before.shipper ||
				    c->heartbeat.sequence != before.sequence);

	if (has_beaten)
		time_next_heartbeat(l, before.complete.index == 0 && !l->is_level);
	v->shows_life = (had_read && has_beaten) || (l->is_level && c->playback.reached.index > index);
	/* A failed round has not judged the rivals. */
	if (v->shows_life && l->is_level)
		rivals_outlive(&l->rivals);
	l->is_level = e == ERR_OK;
	if (!c->has_read_heartbeat)
		buf_append_text(&v->doubts, "; the heartbeat could not be read, so there may be a later one");
	if (e != ERR_OK)
		note_view_failure(l, v);
}

static void look_for_deleted_files(struct lookout *l, struct view *v)
{
	struct buf found = { 0 };

	if (gap_find_deleted(inventory_of_lookout(l), l->catch_up.playback.reached.index, &found))
		buf_printf(&v->doubts, "; later writes may be lost: %s", buf_text(&found));
	buf_free(&found);
}

/* --- the other histories --- */

/* Rights to one history alone are enough for a standby that names it. */
static void look_for_rivals(struct lookout *l, struct view *v)
{
	const struct inventory *own = inventory_of_lookout(l);
	const enum err e = rivals_inspect(&l->rivals, own);

	if (e == ERR_PERMISSION && l->env->inventory.history.timeline != 0)
		buf_printf(&v->doubts, "; it could not look for a newer generation: %s",
		    buf_text(&own->target->why));
	else if (e != ERR_OK)
		note_view_failure(l, v);
}

static void judge_and_note_rivals(struct lookout *l, uint64_t read_ms)
{
	const struct catch_up *c = &l->catch_up;
	const struct backup_point end = catch_up_horizon(c);
	const struct own_history own = { c->playback.inventory.history, end.index,
		c->bases.list[0].end.time_ms, MAX(end.time_ms, c->heartbeat.written_ms), read_ms,
		l->env->wall_clock(l->env->arg) };
	struct buf sightings = { 0 };

	rivals_judge(&l->rivals, &own);
	rivals_put(&l->rivals, own.history, &sightings);
	l->env->note_sightings(l->env->arg, buf_bytes(&sightings));
	buf_free(&sightings);
}

/* The rivals come first, so that the next sign of life is known to be later than all that they show. A forced promotion cannot afford that. */
static void read_standby_target(struct lookout *l, enum standby_stage stage, struct view *v)
{
	const uint64_t read_ms = l->env->wall_clock(l->env->arg);

	if (v->has_inspected && stage != STANDBY_FORCED)
		look_for_rivals(l, v);
	/* A promotion is refused now, and a silent target must not delay that answer twice. */
	if (v->has_failed && stage != STANDBY_FOLLOWING)
		return;
	follow_own_history(l, v);
	if (stage == STANDBY_FORCED && !v->has_failed)
		look_for_rivals(l, v);
	if (v->has_inspected && !v->has_failed)
		judge_and_note_rivals(l, read_ms);
	if ((stage == STANDBY_CONFIRMING || stage == STANDBY_FORCED) && !v->has_failed)
		look_for_deleted_files(l, v);
}

/* --- the members --- */

static void ask_primary_members(struct lookout *l, struct view *v)
{
	struct buf members = { 0 };
	uint64_t index;

	if (kv_members(l->catch_up.state.kv, &index, &members) == ERR_OK)
		v->finding = l->env->probe(
		    l->env->arg, inventory_of_lookout(l)->history.cluster, buf_bytes(&members), &v->who);
	buf_free(&members);
}

void lookout_run(struct lookout *l, enum standby_stage stage, struct view *out)
{
	const struct instant now = lookout_now(l);

	view_free(out);
	*out = (struct view){ .has_inspected = stage != STANDBY_FOLLOWING || !l->is_level ||
					       instant_passed(l->inspection_at, now) };
	if (stage != STANDBY_FORCED)
		standby_state_scrub(&l->catch_up.state, l->scrub_period, l->scrub_slice);
	if (stage == STANDBY_CONFIRMING || stage == STANDBY_FORCED)
		standby_state_check_files(&l->catch_up.state);
	if (stage == STANDBY_CONFIRMING)
		ask_primary_members(l, out);
	/* With a state it stays in its history, and one within that is a rival like any other. */
	if (restore_choose_history(inventory_of_lookout(l)) != ERR_OK ||
	    (l->catch_up.state.kv == NULL && restore_enter_history(&l->catch_up.playback) != ERR_OK))
		note_view_failure(l, out);
	else
		read_standby_target(l, stage, out);
	assert(out->has_failed || !l->catch_up.state.is_damaged);
	if (stage == STANDBY_ASKED && l->catch_up.state.kv != NULL)
		ask_primary_members(l, out);
	if (out->has_inspected)
		l->inspection_at = out->has_failed ? now : instant_add(now, l->inspection_period);
	if (l->scrub_period.ns != 0 && !l->catch_up.state.is_checked)
		buf_append_text(&out->doubts, "; no scrub has verified its state since it started");
	rivals_name_outlived(&l->rivals, &out->doubts);
	describe_view(l, out);
}
