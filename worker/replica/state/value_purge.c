#include "worker/replica/state/value_purge.h"

#include <stdlib.h>

#include "worker/kv/values/blanker.h"
#include "worker/kv/table/overlay.h"
#include "worker/replica/state/collector_driver.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/write_behind.h"
#include "worker/replica/state/prefetcher.h"
#include "worker/replica/state/queue.h"

#define COLLECTOR_STEPS 4 /* a step reads as much as these */
/* Requests wait while a step runs, and steps without a pause would take a core from them. */
#define STEP_MS 1
#define WAIT_MS 20

struct value_purge {
	struct work step;
	bool busy; /* the step is on the lane */
	struct prefetcher prefetcher;
	bool is_on;
	struct instant at; /* of the next step */
	struct blanker_progress shown; /* the loop's copy of `progress` */
	/* These belong to the step: */
	struct table *table;
	struct blanker_limits limits;
	struct blanker_progress progress;
};

/* ---- on the state lane ---- */

static enum err run_blanker_step(struct replica *r, struct work *w)
{
	struct value_purge *p = (struct value_purge *)w;
	enum err e;

	/* A rebuild or an image has brought other files, and the loop is about to learn of it. */
	if (overlay_below(kv_overlay(r->kv)) != p->table)
		return ERR_OK;
	prefetcher_begin_step(r, &p->prefetcher);
	e = blanker_step(r->kv, &p->limits, &p->progress);
	prefetcher_end_step(r, &p->prefetcher);
	if (e == ERR_OK && p->progress.needs_flush && (e = write_behind_commit(r)) == ERR_OK)
		e = table_flush(p->table);
	return e;
}

static enum err run_blanker_end(struct replica *r, struct work *w)
{
	(void)w;
	return blanker_end(r->kv);
}

/* ---- on the loop ---- */

struct value_purge *value_purge_new(void)
{
	return xcalloc(1, sizeof(struct value_purge));
}

void value_purge_free(struct value_purge *p)
{
	prefetcher_fini(&p->prefetcher);
	free(p);
}

bool value_purge_is_busy(const struct value_purge *p)
{
	return p->busy || p->prefetcher.busy;
}

void value_purge_begin(struct replica *r, struct value_purge *p, uint64_t files_base)
{
	prefetcher_fini(&p->prefetcher);
	*p = (struct value_purge){ .is_on = true,
		.at = r->now,
		.table = r->table,
		.limits = { .files_base = files_base, .bytes = COLLECTOR_STEPS * r->o.collector_bytes } };
}

void value_purge_end(struct replica *r, struct value_purge *p)
{
	static const struct work_kind kind = { run_blanker_end, NULL, work_free, PART_STATE, "the state" };

	p->is_on = false;
	state_queue_submit(r, STATE_BACKGROUND, &kind, xcalloc(1, sizeof(struct work)));
}

static void finish_blanker_step(struct replica *r, struct work *w)
{
	struct value_purge *p = (struct value_purge *)w;

	p->busy = false;
	prefetcher_submit(r, &p->prefetcher);
	p->shown = p->progress;
	p->at = instant_add(r->now, span_ms(p->shown.waits ? WAIT_MS : STEP_MS));
	space_written(r, p->shown.written);
	if (p->shown.waits)
		collector_driver_wake(r);
}

/* A copy leaves the node well above the mark for a full disk. */
static void submit_blanker_step(struct replica *r, struct value_purge *p)
{
	static const struct work_kind kind = { run_blanker_step, finish_blanker_step, NULL, PART_STATE,
		"the state" };
	const struct space_view *s = space_of(r);

	p->limits.room = s->seen.free > s->marks.again ? s->seen.free - s->marks.again : 0;
	p->busy = true;
	state_queue_submit(r, STATE_BACKGROUND, &kind, &p->step);
}

static const char *describe_blanker(const struct blanker_progress *b)
{
	switch (b->phase) {
	case BLANKER_WAITS:
		return "waiting for a backup, a snapshot or a rebuild to end";
	case BLANKER_PINS:
		return "reading the window";
	case BLANKER_BLANKS:
	case BLANKER_FINISHED:
		break;
	}
	return b->waits ? "waiting for a damaged value file to be emptied" : "rewriting value files";
}

struct purge_report value_purge_turn(struct replica *r, struct value_purge *p)
{
	const struct blanker_progress *b = &p->shown;
	enum err trouble = space_of(r)->left == RAFT_SPACE_ENOUGH ? b->trouble : ERR_NO_SPACE;
	struct purge_report report = { describe_blanker(b), b->done, b->total, b->phase == BLANKER_FINISHED,
		trouble == ERR_OK ? NULL : err_text(trouble) };

	if (!report.is_done && trouble == ERR_OK && instant_passed(value_purge_deadline(p), r->now))
		submit_blanker_step(r, p);
	return report;
}

struct instant value_purge_deadline(const struct value_purge *p)
{
	return p->is_on && !value_purge_is_busy(p) ? p->at : INSTANT_NEVER;
}
