#include "worker/replica/state/collector_driver.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "worker/kv/values/collector.h"
#include "worker/kv/values/value_files.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/state/retention.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/write_behind.h"
#include "worker/replica/state/prefetcher.h"
#include "worker/replica/state/queue.h"

/* Requests wait while a step runs, and steps without a pause would take a core from them. */
#define STEP_BYTES ((size_t)64 * 1024)
#define STEP_MS 1
#define LOOK_MS 100 /* while entries are applied */
#define WAIT_MS 1000 /* while the window or a scan keeps files */

struct collector_driver {
	struct work step;
	bool busy; /* the step is on the lane */
	struct prefetcher prefetcher;
	struct instant at; /* of the next step */
	uint64_t index; /* the applied index that the loop saw last */
	const struct table *table; /* likewise; a rebuild leaves garbage without an entry */
	struct collector_limits limits;
	/* Results of the step: */
	struct collector_progress progress;
	struct buf removable;
	uint64_t row_bytes, btree_bytes;
	uint64_t misses; /* of the page cache, that no read has counted */
	uint64_t window_bytes; /* retired files and the archive; for the loop, as of the last step */
};

struct removal_work {
	struct work work;
	struct table *table;
	struct buf files; /* their numbers */
};

/* ---- on the maintenance lane ---- */

static enum err run_value_removal(struct replica *r, struct work *work)
{
	struct removal_work *w = (struct removal_work *)work;
	struct value_files *files = table_value_files(w->table);
	/* Until the commit that has dropped them is durable, a crash could bring back rows that point into them. */
	enum err e = table_flush(w->table);

	(void)r;
	for (struct reader numbers = reader_of(buf_bytes(&w->files)); e == ERR_OK && numbers.left > 0;)
		e = files->ops->remove(files, wire_get_u64(&numbers));
	return e;
}

static void free_value_removal(struct replica *r, struct work *work)
{
	buf_free(&((struct removal_work *)work)->files);
	work_free(r, work);
}

static const struct work_kind removal_kind = { run_value_removal, NULL, free_value_removal, PART_STATE,
	"the state" };

/* ---- on the state lane ---- */

static enum err run_collector_step(struct replica *r, struct work *w)
{
	struct collector_driver *c = r->collector_driver;
	uint64_t before = kv_row_bytes(r->kv);
	enum err e;

	(void)w;
	prefetcher_begin_step(r, &c->prefetcher);
	e = collector_step(r->kv, &c->limits, &c->removable, &c->progress);
	prefetcher_end_step(r, &c->prefetcher);
	c->row_bytes = kv_row_bytes(r->kv) - before;
	c->btree_bytes = kv_table_bytes(r->kv);
	c->misses = kv_take_misses(r->kv);
	if (c->progress.changed)
		write_behind_note_own(r, c->progress.moved_bytes);
	if (c->progress.salvaged != 0)
		log_warnx(
		    "no key has lost its value: the damaged value file is no longer used; check the disk "
		    "file=values.%016" PRIx64,
		    c->progress.salvaged);
	retention_show(r);
	return e;
}

/* ---- on the loop ---- */

void collector_driver_init(struct replica *r)
{
	r->collector_driver = xcalloc(1, sizeof(*r->collector_driver));
	r->collector_driver->at = r->now;
	if (r->o.collector_bytes == 0)
		r->o.collector_bytes = STEP_BYTES;
}

void collector_driver_fini(struct replica *r)
{
	prefetcher_fini(&r->collector_driver->prefetcher);
	buf_free(&r->collector_driver->removable);
	free(r->collector_driver);
}

static void want_collector_step(struct replica *r, int64_t ms)
{
	r->collector_driver->at = instant_least(r->collector_driver->at, instant_add(r->now, span_ms(ms)));
}

void collector_driver_wake(struct replica *r)
{
	want_collector_step(r, STEP_MS);
}

/* r->table is the one that the step has seen, because the loop takes over the work of a lane in order. If it is replaced later,
 * it is dropped on the same lane, after this work. */
static void submit_value_removal(struct replica *r)
{
	struct removal_work *w = xcalloc(1, sizeof(*w));

	w->table = r->table;
	w->files = r->collector_driver->removable;
	r->collector_driver->removable = (struct buf){ 0 };
	work_submit(r->maintenance_lane, &removal_kind, &w->work);
}

static void show_values(struct replica *r)
{
	struct collector_driver *c = r->collector_driver;
	const struct value_usage *u = &c->progress.usage;

	metric_set(r->metrics->value_files_bytes, u->all);
	metric_set(r->metrics->value_live_bytes, u->live);
	c->window_bytes = u->retired + c->progress.archive_bytes;
	metric_set(r->metrics->window_disk_bytes, c->window_bytes);
	metric_add(r->metrics->value_moved_bytes_total, c->progress.moved_bytes);
	metric_add(r->metrics->value_misses_total, c->misses);
	r->state_size =
	    (struct state_size){ c->btree_bytes + u->all, c->btree_bytes + u->live + u->retired, u->live };
}

uint64_t collector_driver_window_bytes(const struct replica *r)
{
	return r->collector_driver->window_bytes;
}

static void finish_collector_step(struct replica *r, struct work *w)
{
	struct collector_driver *c = r->collector_driver;
	const struct collector_progress *p = &c->progress;

	(void)w;
	c->busy = false;
	prefetcher_submit(r, &c->prefetcher);
	show_values(r);
	if (c->removable.size > 0)
		submit_value_removal(r);
	if (p->changed) {
		space_written(r, p->moved_bytes);
		maintenance_note_rows(r, c->row_bytes);
		maintenance_applied(r, false);
	}
	if (p->waits && !space_has_plenty(r))
		write_behind_hurry(r);
	if (p->more || p->waits || c->window_bytes > 0)
		want_collector_step(r, p->more ? STEP_MS : p->waits ? LOOK_MS : WAIT_MS);
}

static const struct work_kind collector_kind = { run_collector_step, finish_collector_step, NULL, PART_STATE,
	"the state" };

/* A quarantined state is about to be replaced. */
struct instant collector_driver_deadline(const struct replica *r)
{
	if (r->collector_driver->busy || r->collector_driver->prefetcher.busy || r->quarantined != NULL ||
	    r->meta.level < FEATURE_LEVEL_VALUE_FILES || table_value_files(r->table) == NULL)
		return INSTANT_NEVER;
	return r->collector_driver->at;
}

/* Moved values may use the ballast. */
static struct collector_limits limit_collector(const struct replica *r)
{
	const struct space_view *s = space_of(r);

	return (struct collector_limits){
		.bytes = r->o.collector_bytes,
		.retired_bytes = space_for_window(r, r->collector_driver->window_bytes),
		.room = collector_room(s->seen.free + s->seen.held, s->marks.spent),
		.pressed = s->left != RAFT_SPACE_ENOUGH,
		.urgent = space_has_less_reserve(r, 2),
	};
}

void collector_driver_turn(struct replica *r)
{
	struct collector_driver *c = r->collector_driver;

	if (c->index != r->meta.applied_index || c->table != r->table ||
	    space_of(r)->left != RAFT_SPACE_ENOUGH)
		want_collector_step(r, LOOK_MS);
	c->index = r->meta.applied_index;
	c->table = r->table;
	if (!instant_passed(collector_driver_deadline(r), r->now))
		return;
	c->limits = limit_collector(r);
	c->at = INSTANT_NEVER;
	c->busy = true;
	state_queue_submit(r, STATE_BACKGROUND, &collector_kind, &c->step);
}
