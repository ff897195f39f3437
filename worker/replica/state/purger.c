#include "worker/replica/state/purger.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/replica/log/log_purge.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/state/rebuild.h"
#include "worker/replica/state/retention.h"
#include "worker/replica/state/value_purge.h"
#include "worker/replica/state/write_behind.h"

#define LOOK_MS 20 /* while it waits */
#define STALL_MS_MAX (10 * 60 * 1000)

/* The values follow the window, which must not point to blanks. The table follows them, so that the rebuild links only blanked
 * files. The log comes last, because it needs a checkpoint of the new table. */
enum purger_phase {
	PURGER_IDLE,
	PURGER_CATCHES_UP,
	PURGER_WINDOW,
	PURGER_VALUES,
	PURGER_TABLE,
	PURGER_OLD_TABLE,
	PURGER_LOG,
};

struct purger {
	enum purger_phase phase;
	struct purge_report report; /* of the last turn */
	struct instant began, moved, looked; /* `moved`: when that report last changed */
	bool is_asked; /* and that purge has not begun */
	uint64_t awaited; /* the last index of the log when it was asked */
	const struct table *table; /* that is purged */
	uint64_t compacted, purged;
	uint64_t files_base; /* up to which the window's files are purged */
	unsigned level, purged_level; /* a higher feature level may take more values out of the records */
	char *failure;
	struct value_purge *values;
	struct log_purge *log;
};

void purger_init(struct replica *r)
{
	r->purger = xcalloc(1, sizeof(*r->purger));
	r->purger->values = value_purge_new();
	r->purger->log = log_purge_new();
}

void purger_fini(struct replica *r)
{
	value_purge_free(r->purger->values);
	free(r->purger->log);
	free(r->purger->failure);
	free(r->purger);
}

struct purger_view purger_view(const struct replica *r)
{
	const struct purger *p = r->purger;

	return (struct purger_view){ p->purged_level == r->meta.level ? p->purged : 0, p->report.doing,
		p->report.done, p->report.total, p->failure };
}

/* --- the phases --- */

/* Remembered answers are records, so they must have lost their values before the table is copied. */
static struct purge_report await_purge_begin(const struct replica *r, bool receives)
{
	const struct purger *p = r->purger;

	return (struct purge_report){ .doing = "waiting for this node to be current",
		.is_done = !receives && r->quarantined == NULL && !r->meta.forgets &&
			   r->meta.applied_index >= MIN(p->awaited, raft_view(r->raft).last.index) &&
			   !value_purge_is_busy(p->values) && !log_purge_is_busy(p->log) };
}

static struct purge_report await_window_purge(struct replica *r)
{
	enum err e = ERR_OK;
	bool is_over = retention_is_purged(r, &e, &r->purger->files_base);

	return (struct purge_report){ .doing = "rewriting the window",
		.is_done = is_over,
		.failure = e == ERR_OK ? NULL : err_text(e) };
}

/* Any new table will do: the blanker has waited for the end of a rebuild that began earlier. */
static struct purge_report await_new_table(const struct replica *r)
{
	struct rebuild_view v = rebuild_view(r);

	return (struct purge_report){ "copying state.db", v.done, v.total, r->table != r->purger->table,
		v.failure };
}

/* Its directory also has the value files that the collector has dropped and not removed yet. */
static struct purge_report await_old_table(const struct replica *r)
{
	return (struct purge_report){ .doing = "removing the old state",
		.is_done = !maintenance_has_drops(r),
		.failure =
		    maintenance_has_leftovers(r) ? "a directory is left; a restart removes it" : NULL };
}

/* The state releases the log by a checkpoint. That counts only for the entries which the state had committed before it. */
static struct purge_report await_log_purge(struct replica *r)
{
	struct log_purge *log = r->purger->log;
	struct purge_report report = log_purge_turn(r, log);

	if (write_behind_committed(r) < log_purge_awaited(log))
		write_behind_hurry(r);
	if (maintenance_durable(r) < MIN(log_purge_awaited(log), write_behind_committed(r)))
		maintenance_want(r, MAINTENANCE_CHECKPOINT, span_ms(0));
	return report;
}

static struct purge_report continue_purge_phase(struct replica *r, bool receives)
{
	struct purger *p = r->purger;

	switch (p->phase) {
	case PURGER_IDLE:
		break;
	case PURGER_CATCHES_UP:
		return await_purge_begin(r, receives);
	case PURGER_WINDOW:
		return await_window_purge(r);
	case PURGER_VALUES:
		return value_purge_turn(r, p->values);
	case PURGER_TABLE:
		return await_new_table(r);
	case PURGER_OLD_TABLE:
		return await_old_table(r);
	case PURGER_LOG:
		return await_log_purge(r);
	}
	return (struct purge_report){ 0 };
}

static void enter_purge_phase(struct replica *r, enum purger_phase phase)
{
	struct purger *p = r->purger;

	if (p->phase == PURGER_VALUES)
		value_purge_end(r, p->values);
	if (p->phase == PURGER_TABLE || phase == PURGER_TABLE)
		rebuild_demand(r, phase == PURGER_TABLE);
	p->phase = phase;
	metric_set(r->metrics->etcd_disk_defrag_inflight, phase != PURGER_IDLE);
	p->table = r->table;
	p->moved = r->now;
	if (phase == PURGER_IDLE)
		p->report = (struct purge_report){ 0 };
	else if (phase == PURGER_WINDOW)
		retention_ask_purge(r, p->compacted);
	else if (phase == PURGER_VALUES)
		value_purge_begin(r, p->values, p->files_base);
	else if (phase == PURGER_LOG)
		log_purge_begin(p->log);
}

/* --- their order --- */

void purger_ask(struct replica *r)
{
	struct purger *p = r->purger;

	if (r->raft == NULL)
		return;
	p->is_asked = true;
	p->awaited = raft_view(r->raft).last.index;
	if (p->phase != PURGER_IDLE)
		return;
	free(p->failure);
	p->failure = NULL;
	enter_purge_phase(r, PURGER_CATCHES_UP);
	p->report.doing = await_purge_begin(r, false).doing;
}

static void begin_purge(struct replica *r)
{
	struct purger *p = r->purger;

	p->is_asked = false;
	/* Revision 1 is the empty store. */
	if (r->meta.compacted <= 1) {
		p->purged = r->meta.compacted;
		p->purged_level = r->meta.level;
	}
	if (r->meta.compacted <= purger_view(r).purged) {
		enter_purge_phase(r, PURGER_IDLE);
		return;
	}
	p->compacted = r->meta.compacted;
	p->level = r->meta.level;
	p->began = r->now;
	log_info("purge started compacted=%" PRIu64, p->compacted);
	enter_purge_phase(r, PURGER_WINDOW);
}

static void finish_purge(struct replica *r)
{
	struct purger *p = r->purger;

	p->purged = p->compacted;
	p->purged_level = p->level;
	log_info("purge finished purged=%" PRIu64 " took=%" PRId64 "ms", p->purged,
	    span_to_ms(instant_between(p->began, r->now)));
	enter_purge_phase(r, p->is_asked ? PURGER_CATCHES_UP : PURGER_IDLE);
}

static void fail_purge(struct replica *r, const char *cause)
{
	struct purger *p = r->purger;

	p->failure = xasprintf("the purge has failed while %s: %s", p->report.doing, cause);
	log_warnx("%s", p->failure);
	enter_purge_phase(r, PURGER_IDLE);
}

/* An image, or a rebuild for another reason, brings other files. */
static bool is_purge_outdated(const struct replica *r, bool receives)
{
	const struct purger *p = r->purger;

	return p->phase > PURGER_CATCHES_UP &&
	       (receives || r->quarantined != NULL || (p->phase != PURGER_TABLE && p->table != r->table));
}

static void advance_purge(struct replica *r, bool receives)
{
	struct purger *p = r->purger;
	struct purge_report report = continue_purge_phase(r, receives);

	if (report.doing != p->report.doing || report.done != p->report.done)
		p->moved = r->now;
	p->report = report;
	if (report.failure != NULL)
		fail_purge(r, report.failure);
	else if (report.is_done && p->phase == PURGER_CATCHES_UP)
		begin_purge(r);
	else if (report.is_done && p->phase == PURGER_LOG)
		finish_purge(r);
	else if (report.is_done)
		enter_purge_phase(r, p->phase + 1);
	else if (instant_passed(instant_add(p->moved, span_ms(STALL_MS_MAX)), r->now))
		fail_purge(r, "it has made no progress for ten minutes");
}

void purger_turn(struct replica *r, bool receives)
{
	struct purger *p = r->purger;

	if (is_purge_outdated(r, receives))
		enter_purge_phase(r, PURGER_CATCHES_UP);
	if (p->phase != PURGER_IDLE)
		advance_purge(r, receives);
	p->looked = r->now;
}

struct instant purger_deadline(const struct replica *r)
{
	const struct purger *p = r->purger;

	if (p->phase == PURGER_IDLE)
		return INSTANT_NEVER;
	return instant_least(value_purge_deadline(p->values), instant_add(p->looked, span_ms(LOOK_MS)));
}
