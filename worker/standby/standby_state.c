#include "worker/standby/standby_state.h"

#include <stdlib.h>
#include <sysexits.h>

#include "worker/kv/history/window.h"
#include "worker/kv/values/collector.h"
#include "worker/worker.h"

#define COLLECTOR_BYTES ((size_t)4 << 20)
/* A start after a crash writes this much again. */
#define CHECKPOINT_ROW_BYTES ((uint64_t)64 << 20)
#define CHECKPOINT_MS 60000

static void must_keep_standby(const struct standby_state *s, enum err e)
{
	worker_must(e, "keep the standby's state in", s->directory.conf->node_data);
}

/* `history` is NULL while the state in force is of no use. */
static void note_standby_history(struct standby_state *s, const char *history)
{
	const struct conf *c = s->directory.conf;
	struct new_cluster plan =
	    new_cluster_plan(NEW_CLUSTER_RESTORE, c->node_id, c->peer_advertise, s->directory.http);

	plan.aside = history != NULL ? xstrdup(history) : NULL;
	new_cluster_free(&s->plan);
	s->plan = plan;
	must_keep_standby(s, new_cluster_note(&s->plan, s->directory.disk));
}

static void finish_promotion(struct standby_state *s)
{
	must_keep_standby(s, kv_date_move(s->kv, base_time_ms()));
	must_keep_standby(s, table_flush(s->table));
	must_keep_standby(s, table_checkpoint(s->table));
	kv_close(s->kv);
	s->kv = NULL;
	tables_close(s->directory.tables, s->table);
	must_keep_standby(s, new_cluster_finish(&s->plan, s->directory.disk, s->directory.conf->log_segment));
}

/* What is wrong with an identity is for the consensus worker to find. */
static bool has_standby_a_cluster(struct disk *d)
{
	struct identity identity;
	const enum err e = identity_read(&identity, d);
	const bool has = e != ERR_NOT_FOUND && (e != ERR_OK || identity.phase != IDENTITY_UNFORMED);

	identity_free(&identity);
	return has;
}

/* Returns false if that has completed an interrupted promotion. */
static bool resume_standby_state(struct standby_state *s, struct playback *p)
{
	const struct backup_history named = p->inventory.history;
	struct backup_history own;

	if (s->plan.aside == NULL || !chain_parse_history(s->plan.aside, &own))
		return true;
	if (named.timeline != 0 && !backup_history_equal(named, own)) {
		log_warnx("the standby's state is of the history %s; it stays unused until a base of %s "
			  "replaces it",
		    s->plan.aside, chain_history_name(named).text);
		return true;
	}
	must_keep_standby(s, playback_open_state(p, s->table, &s->kv));
	if (new_cluster_has_moved(&s->plan, s->kv)) {
		finish_promotion(s);
		return false;
	}
	p->inventory.history = own;
	p->reached = (struct backup_point){ .index = kv_meta(s->kv)->applied_index,
		.revision = kv_meta(s->kv)->revision,
		.time_ms = window_wall_ms(kv_window(s->kv), kv_meta(s->kv)->revision) };
	return true;
}

bool standby_state_open(struct standby_state *s, const struct conf *c, struct playback *p)
{
	bool has_node;
	int status;
	enum err e;

	*s = (struct standby_state){ .directory = offline_open(c) };
	e = new_cluster_read(&s->plan, s->directory.disk);
	if (e == ERR_NOT_FOUND ? has_standby_a_cluster(s->directory.disk)
			       : s->plan.work != NEW_CLUSTER_RESTORE)
		return false;
	if (e == ERR_NOT_FOUND && (status = offline_check_empty(&s->directory, &has_node)) != EX_OK)
		fatalx(status, "no standby can run in %s", c->node_data);
	/* Before the first state is made, with which the directory would no longer be empty. */
	if (e == ERR_NOT_FOUND)
		note_standby_history(s, NULL);
	must_keep_standby(s, tables_open(s->directory.tables, &s->table));
	return resume_standby_state(s, p);
}

enum err standby_state_load(struct standby_state *s, struct playback *p, const struct chain_file *base)
{
	const struct chain_text history = chain_history_name(p->inventory.history);
	struct tables *tables = s->directory.tables;
	struct table *t;
	enum err e;

	must_keep_standby(s, tables_make(tables, &t));
	if ((e = playback_base(p, base, t)) != ERR_OK) {
		tables_drop(tables, t);
		return e;
	}
	if (s->kv == NULL)
		note_standby_history(s, NULL);
	must_keep_standby(s, tables_adopt(tables, t));
	kv_close(s->kv);
	tables_drop(tables, s->table);
	s->table = t;
	s->checkpoint_rows = 0;
	must_keep_standby(s, playback_open_state(p, t, &s->kv));
	must_keep_standby(s, kv_date_move(s->kv, base->end.time_ms));
	note_standby_history(s, history.text);
	return ERR_OK;
}

static void collect_standby_garbage(struct standby_state *s)
{
	const struct collector_limits limits = { .bytes = COLLECTOR_BYTES, .room = UINT64_MAX };
	struct value_files *files = table_value_files(s->table);
	struct collector_progress progress;
	struct buf removable = { 0 };

	do {
		must_keep_standby(s, collector_step(s->kv, &limits, &removable, &progress));
		must_keep_standby(s, kv_commit(s->kv));
	} while (progress.more || progress.waits);
	/* Until the commit that has dropped them is durable, a crash could bring back rows that point into them. */
	must_keep_standby(s, table_flush(s->table));
	for (struct reader numbers = reader_of(buf_bytes(&removable)); numbers.left > 0;)
		must_keep_standby(s, files->ops->remove(files, wire_get_u64(&numbers)));
	buf_free(&removable);
}

void standby_state_tidy(struct standby_state *s)
{
	collect_standby_garbage(s);
	if (kv_row_bytes(s->kv) - s->checkpoint_rows < CHECKPOINT_ROW_BYTES &&
	    !instant_passed(s->checkpoint_at, clock_now()))
		return;
	must_keep_standby(s, table_checkpoint(s->table));
	s->checkpoint_rows = kv_row_bytes(s->kv);
	s->checkpoint_at = instant_add(clock_now(), span_ms(CHECKPOINT_MS));
}

void standby_state_discard(struct standby_state *s)
{
	note_standby_history(s, NULL);
	kv_close(s->kv);
	s->kv = NULL;
}

bool standby_state_promote(struct standby_state *s)
{
	const struct kv_meta *m = kv_meta(s->kv);
	const struct old_cluster old = { m->applied_index, m->level };
	uint64_t base;

	if (base_choose(&s->directory, old, &base) != EX_OK)
		return false;
	/* The node's name and addresses may have changed since the plan was made. */
	note_standby_history(s, s->plan.aside);
	new_cluster_begin_at(&s->plan, base, m->applied_term, m->time_ms);
	must_keep_standby(s, new_cluster_note(&s->plan, s->directory.disk));
	must_keep_standby(s, new_cluster_move_state(&s->plan, s->kv));
	finish_promotion(s);
	base_report(&s->directory, old, base);
	return true;
}
