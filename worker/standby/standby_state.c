#include "worker/standby/standby_state.h"

#include <sys/param.h>

#include "common/report/log.h"
#include "worker/kv/history/window.h"
#include "worker/kv/scrub.h"
#include "worker/kv/values/collector.h"
#include "worker/kv/values/values.h"

#define COLLECTOR_BYTES ((size_t)4 << 20)
#define SCRUB_BYTES ((size_t)128 << 10)
/* A start after a crash writes this much again. */
#define CHECKPOINT_ROW_BYTES ((uint64_t)64 << 20)
#define CHECKPOINT_MS 60000
#define LOG_FILE_BYTES_LEAST ((uint64_t)4 << 20)

/* Marks of free space, in files of the store's log. Above the highest, a promoted node takes writes (docs/decisions/0009). */
enum standby_mark { STANDBY_SPENT = 2, STANDBY_FULL = 3, STANDBY_URGENT = 5, STANDBY_PRESSED = 7 };

static void must_keep_standby(const struct standby_state *s, enum err e)
{
	s->env->must_keep(s->env->arg, e);
}

/* Takes the result of a step that has read the state. `damage` is NULL if the store has logged it. */
static bool is_standby_step_sound(struct standby_state *s, enum err e, const char *damage)
{
	if (e != ERR_DAMAGED) {
		must_keep_standby(s, e);
		return true;
	}
	log_errorx(
	    "the standby's state is corrupt, so it will reload a full backup; check its disk reason=\"%s\"",
	    damage != NULL ? damage : "a file does not contain what was written to it");
	metric_add(s->env->metrics->scrub_failures_total, 1);
	s->is_damaged = true;
	return false;
}

bool standby_state_is_usable(const struct standby_state *s)
{
	return s->kv != NULL && !s->is_damaged;
}

static enum err open_standby_table(struct standby_state *s, struct backup_history noted, struct playback *p)
{
	const struct backup_history named = p->inventory.history;
	enum err e = tables_open(s->env->tables, &s->table);

	if (e != ERR_OK || noted.timeline == 0)
		return e;
	/* A history may have been moved to another folder. */
	if (named.cluster == noted.cluster && named.timeline == noted.timeline &&
	    !backup_history_is_within(noted, named))
		noted = named;
	if (named.timeline != 0 && !backup_history_equal(named, noted) &&
	    !backup_history_is_within(noted, named)) {
		log_warnx("the standby's state is from generation %s; it stays unused until a full backup of "
			  "%s replaces it",
		    chain_history_name(noted).text, chain_history_name(named).text);
		return ERR_OK;
	}
	if ((e = playback_open_state(p, s->table, &s->kv)) != ERR_OK)
		return e;
	p->inventory.history = noted;
	p->reached = (struct backup_point){ .index = kv_meta(s->kv)->applied_index,
		.revision = kv_meta(s->kv)->revision,
		.time_ms = window_wall_ms(kv_window(s->kv), kv_meta(s->kv)->revision) };
	return ERR_OK;
}

void standby_state_open(
    struct standby_state *s, const struct standby_env *env, struct backup_history noted, struct playback *p)
{
	*s = (struct standby_state){ .env = env };
	must_keep_standby(s, tables_sweep(env->tables, open_standby_table(s, noted, p)));
}

void standby_state_close(struct standby_state *s)
{
	kv_close(s->kv);
	tables_close(s->env->tables, s->table);
	s->kv = NULL;
	s->table = NULL;
}

static enum err fill_standby_table(
    struct playback *p, const struct chain_file *base, const struct chain_files *deltas, struct table *t)
{
	struct target *target = p->inventory.target;
	struct kv *kv;
	enum err e = playback_base(p, base, t);

	if (e != ERR_OK || deltas->count == 0 || (e = playback_open_state(p, t, &kv)) != ERR_OK)
		return e;
	e = playback_deltas(p, deltas, kv);
	kv_close(kv);
	if (e != ERR_DAMAGED)
		return e;
	/* An earlier base would need the same delta. */
	return target_fail(target, ERR_NOT_FOUND, "%s; " STANDBY_LAST_COPY_TEXT, buf_text(&target->why));
}

enum err standby_state_load(struct standby_state *s, struct playback *p, const struct chain_file *base,
    const struct chain_files *deltas)
{
	const struct backup_point reached = p->reached;
	const bool had_diverged = p->has_diverged;
	struct tables *tables = s->env->tables;
	struct table *t;
	enum err e;

	must_keep_standby(s, tables_make(tables, &t));
	if ((e = fill_standby_table(p, base, deltas, t)) != ERR_OK) {
		p->reached = reached;
		p->has_diverged = had_diverged;
		tables_drop(tables, t);
		return e;
	}
	if (s->kv == NULL)
		s->env->note_history(s->env->arg, (struct backup_history){ 0 });
	must_keep_standby(s, tables_adopt(tables, t));
	kv_close(s->kv);
	tables_drop(tables, s->table);
	s->table = t;
	s->is_damaged = s->is_scrubbing = false;
	s->is_checked = true;
	s->checkpoint_rows = 0;
	must_keep_standby(s, playback_open_state(p, t, &s->kv));
	must_keep_standby(s, kv_date_move(s->kv, p->reached.time_ms));
	s->env->note_history(s->env->arg, p->inventory.history);
	return ERR_OK;
}

uint64_t standby_state_free_bytes(const struct standby_state *s)
{
	return s->env->free_bytes != NULL ? s->env->free_bytes(s->env->arg) : UINT64_MAX;
}

/* A file of the store's log is as large as four value files of a small state. */
static uint64_t standby_mark_bytes(const struct standby_state *s, enum standby_mark mark)
{
	const struct value_files *files = table_value_files(s->table);

	return mark * MAX(files != NULL ? 4 * (uint64_t)files->file_bytes : 0, LOG_FILE_BYTES_LEAST);
}

bool standby_state_is_full(const struct standby_state *s)
{
	return standby_state_free_bytes(s) < standby_mark_bytes(s, STANDBY_FULL);
}

/* The files of a large state outgrow the marks, so it begins while there is still room to empty one. */
static struct collector_limits limit_standby_collector(const struct standby_state *s)
{
	const struct values *v = kv_values(s->kv);
	const uint64_t space = standby_state_free_bytes(s);
	const uint64_t lead = v->files != NULL ? 2 * values_file_bytes(v) : 0;

	return (struct collector_limits){
		.bytes = COLLECTOR_BYTES,
		.room = collector_room(space, standby_mark_bytes(s, STANDBY_SPENT)),
		.pressed = space < standby_mark_bytes(s, STANDBY_PRESSED) + lead,
		.urgent = space < standby_mark_bytes(s, STANDBY_URGENT) + lead,
	};
}

/* Rows take space in the store's log, and more when their pages are written. */
static void checkpoint_standby_if_due(struct standby_state *s)
{
	const uint64_t rows = kv_row_bytes(s->kv) - s->checkpoint_rows;

	if (rows <= MIN(CHECKPOINT_ROW_BYTES, standby_state_free_bytes(s) / 8) &&
	    !instant_passed(s->checkpoint_at, s->env->clock(s->env->arg)))
		return;
	must_keep_standby(s, table_checkpoint(s->table));
	s->checkpoint_rows = kv_row_bytes(s->kv);
	s->checkpoint_at = instant_add(s->env->clock(s->env->arg), span_ms(CHECKPOINT_MS));
}

void standby_state_tidy(struct standby_state *s)
{
	struct value_files *files = table_value_files(s->table);
	struct buf removable = { 0 };

	for (bool more = true; more; buf_clear(&removable)) {
		const struct collector_limits limits = limit_standby_collector(s);
		struct collector_progress progress;

		if (!is_standby_step_sound(s, collector_step(s->kv, &limits, &removable, &progress), NULL))
			break;
		must_keep_standby(s, kv_commit(s->kv));
		more = progress.more || progress.waits;
		/* Until the commit that has dropped them is durable, a crash could bring back rows that point into them. */
		if (removable.size > 0 || !more)
			must_keep_standby(s, table_flush(s->table));
		for (struct reader numbers = reader_of(buf_bytes(&removable)); numbers.left > 0;)
			must_keep_standby(s, files->ops->remove(files, wire_get_u64(&numbers)));
		checkpoint_standby_if_due(s);
	}
	buf_free(&removable);
}

void standby_state_scrub(struct standby_state *s, struct span period, struct span slice)
{
	const struct standby_env *env = s->env;
	const struct instant began = env->clock(env->arg);
	struct scrub_progress progress;

	if (period.ns == 0 || !standby_state_is_usable(s) || !instant_passed(s->scrub_at, began))
		return;
	/* Only checkpointed pages are compared with the device, and an idle standby makes no other checkpoint. */
	if (!s->is_scrubbing && !standby_state_is_full(s))
		must_keep_standby(s, table_checkpoint(s->table));
	s->is_scrubbing = true;
	do {
		const enum err e = scrub_step(s->kv, SCRUB_BYTES, &progress);

		if (!is_standby_step_sound(s, e, progress.damage))
			return;
	} while (!progress.done && !instant_passed(instant_add(began, slice), env->clock(env->arg)));
	if (!progress.done)
		return;
	s->is_checked = true;
	s->is_scrubbing = false;
	s->scrub_at = instant_add(env->clock(env->arg), period);
	metric_add(env->metrics->scrubs_total, 1);
	log_info("scrub of the standby's state finished: no corruption found");
}

void standby_state_check_files(struct standby_state *s)
{
	const struct values *v = standby_state_is_usable(s) ? kv_values(s->kv) : NULL;
	enum err e = ERR_OK;
	uint8_t byte;

	for (size_t i = 0; v != NULL && e == ERR_OK && i < v->ledger.count; i++) {
		const struct ledger_file *f = &v->ledger.files[i];
		const struct value_place last = { f->number, (uint32_t)f->stored_size - 1, 1 };

		if (f->stored_size > 0 && (e = v->files->ops->reopen(v->files, f->number)) == ERR_OK)
			e = v->files->ops->read(v->files, last, VALUE_WAIT, &byte);
	}
	is_standby_step_sound(s, e, "a value file is missing or truncated");
}

void standby_state_roll_back(struct standby_state *s, struct playback *p)
{
	standby_state_close(s);
	must_keep_standby(s, open_standby_table(s, p->inventory.history, p));
	p->has_diverged = false;
}
