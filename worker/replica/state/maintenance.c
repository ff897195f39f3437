#include "worker/replica/state/maintenance.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "worker/replica/base/work.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/write_behind.h"

#define FLUSH_MS 100
/* Under steady writes a checkpoint writes the same pages each time, so it comes late, unless much has been written. */
#define CHECKPOINT_MS 60000
#define CHECKPOINT_QUIET_MS 10000 /* after the last write */
#define CHECKPOINT_PRESSED_MS 1000
#define CHECKPOINT_FULL_MS 200
#define FULL_MS 1000 /* how long to wait before filling again on a full disk */

struct chore {
	struct work work;
	struct table *table; /* the table in use when it began; for DROP, the one to drop */
	uint64_t index; /* CHECKPOINT: the index that the table contained then */
	bool has_space; /* SWEEP: the filesystem does not need the file back */
	bool more; /* FILL, SWEEP: there is more to do */
	bool full; /* FILL: the disk has no space for it */
	bool is_left; /* DROP: its files could not be removed */
	bool busy; /* it is on the lane */
	bool due;
	struct instant at; /* not before this time */
};

struct maintenance {
	struct chore chores[MAINTENANCE_COUNT];
	struct table **drops; /* tables that are to be dropped */
	size_t drop_count;
	bool has_leftovers;
	uint64_t entry_bytes, row_bytes; /* applied and written since the last checkpoint began */
	struct instant quiet_at; /* a checkpoint that is due begins then at the latest */
	/* The table of the last checkpoint, which contains everything up to saved_index durably. */
	const struct table *saved;
	uint64_t saved_index;
};

static struct chore *chore_of(struct work *w)
{
	return (struct chore *)w;
}

/* ---- on the lane ---- */

static enum err run_flush(struct replica *r, struct work *w)
{
	(void)r;
	return table_flush(chore_of(w)->table);
}

static enum err run_checkpoint(struct replica *r, struct work *w)
{
	struct instant began = lane_now(r);
	enum err e = table_checkpoint(chore_of(w)->table);
	struct span took = instant_between(began, lane_now(r));

	if (e != ERR_OK)
		return e;
	metric_observe_span(r->metrics->checkpoint_seconds, took);
	log_debug("the state is checkpointed took=%" PRId64 "ms", span_to_ms(took));
	return ERR_OK;
}

/* A full disk doesn't end the node here: filling ahead only makes later writes faster. */
static enum err run_fill(struct replica *r, struct work *w)
{
	enum err e = wal_fill(r->wal, &chore_of(w)->more);

	chore_of(w)->full = e == ERR_NO_SPACE;
	return e == ERR_NO_SPACE ? ERR_OK : e;
}

static enum err run_sweep(struct replica *r, struct work *w)
{
	return wal_sweep(r->wal, chore_of(w)->has_space, &chore_of(w)->more);
}

static enum err run_drop(struct replica *r, struct work *w)
{
	chore_of(w)->is_left = !tables_drop(r->env.tables, chore_of(w)->table);
	return ERR_OK;
}

/* ---- on the loop ---- */

static void take_chore(struct replica *r, struct work *w);

static const struct work_kind kinds[MAINTENANCE_COUNT] = {
	[MAINTENANCE_FLUSH] = { run_flush, take_chore, NULL, PART_STATE, "the state" },
	[MAINTENANCE_CHECKPOINT] = { run_checkpoint, take_chore, NULL, PART_STATE, "the state" },
	[MAINTENANCE_FILL] = { run_fill, take_chore, NULL, PART_LOG, "the log" },
	[MAINTENANCE_SWEEP] = { run_sweep, take_chore, NULL, PART_LOG, "the log" },
	[MAINTENANCE_DROP] = { run_drop, take_chore, NULL, PART_STATE, "the state" },
};

static void take_chore(struct replica *r, struct work *w)
{
	struct maintenance *m = r->maintenance;
	struct chore *c = chore_of(w);
	enum maintenance_kind kind = (enum maintenance_kind)(c - m->chores);

	c->busy = false;
	m->has_leftovers |= c->is_left;
	/* Space may become free at any time. */
	if (c->full) {
		maintenance_want(r, kind, span_ms(FULL_MS));
	} else if (kind == MAINTENANCE_CHECKPOINT) {
		/* Only now is the state durable up to that index, and the log may be compacted. */
		m->saved = c->table;
		m->saved_index = c->index;
	} else if (c->more || (kind == MAINTENANCE_DROP && m->drop_count > 0)) {
		maintenance_want(r, kind, span_ms(0));
	}
}

void maintenance_init(struct replica *r)
{
	r->maintenance = xcalloc(1, sizeof(*r->maintenance));
	for (int i = 0; i < MAINTENANCE_COUNT; i++)
		r->maintenance->chores[i].at = INSTANT_NEVER;
	r->maintenance->quiet_at = INSTANT_NEVER;
}

void maintenance_start(struct replica *r)
{
	r->maintenance_lane = work_lane_new(r, "maintenance", NULL);
}

void maintenance_fini(struct replica *r)
{
	struct maintenance *m = r->maintenance;

	while (m->drop_count > 0)
		tables_drop(r->env.tables, m->drops[--m->drop_count]);
	free(m->drops);
	free(m);
}

void maintenance_want(struct replica *r, enum maintenance_kind kind, struct span from_now)
{
	struct chore *c = &r->maintenance->chores[kind];
	struct instant at = instant_add(r->now, from_now);

	/* The first request sets the time; later ones can only bring it forward. Otherwise steady writes would
	 * postpone it forever. */
	c->at = c->due ? instant_least(c->at, at) : at;
	c->due = true;
}

void maintenance_note_applied(struct replica *r, uint64_t bytes)
{
	r->maintenance->entry_bytes += bytes;
}

void maintenance_note_rows(struct replica *r, uint64_t bytes)
{
	r->maintenance->row_bytes += bytes;
}

void maintenance_applied(struct replica *r, bool pressed)
{
	struct maintenance *m = r->maintenance;
	/* A start has to write all rows since the last checkpoint again, but no value that lies in a value file. */
	bool much = m->row_bytes > space_checkpoint_bytes(r->o.segment_bytes) ||
		    (pressed && m->entry_bytes > r->o.segment_bytes / 4);
	/* On a full disk, the next delete needs the space that the last one has taken in the state's log. */
	int64_t ms = space_of(r)->left != RAFT_SPACE_ENOUGH ? CHECKPOINT_FULL_MS
		     : pressed                              ? CHECKPOINT_PRESSED_MS
							    : CHECKPOINT_MS;

	m->quiet_at = instant_add(r->now, span_ms(CHECKPOINT_QUIET_MS));
	maintenance_want(r, MAINTENANCE_FLUSH, span_ms(FLUSH_MS));
	maintenance_want(r, MAINTENANCE_CHECKPOINT, span_ms(much ? 0 : ms));
}

void maintenance_drop(struct replica *r, struct table *t)
{
	struct maintenance *m = r->maintenance;

	if (t == NULL)
		return;
	m->drops = xreallocarray(m->drops, m->drop_count + 1, sizeof(struct table *));
	m->drops[m->drop_count++] = t;
	maintenance_want(r, MAINTENANCE_DROP, span_ms(0));
}

bool maintenance_has_drops(const struct replica *r)
{
	return r->maintenance->drop_count > 0 || r->maintenance->chores[MAINTENANCE_DROP].busy;
}

bool maintenance_has_leftovers(const struct replica *r)
{
	return r->maintenance->has_leftovers;
}

uint64_t maintenance_durable(const struct replica *r)
{
	return r->maintenance->saved == r->table ? r->maintenance->saved_index : 0;
}

/* Filling ahead must not use the space that is left on a full disk. A checkpoint frees more than it takes, but needs
 * some first. */
static bool waits_for_space(const struct replica *r, enum maintenance_kind kind)
{
	switch (kind) {
	case MAINTENANCE_FLUSH:
	case MAINTENANCE_DROP:
	case MAINTENANCE_SWEEP:
	case MAINTENANCE_COUNT:
		return false;
	case MAINTENANCE_CHECKPOINT:
		return space_of(r)->left == RAFT_SPACE_NONE;
	case MAINTENANCE_FILL:
		return space_of(r)->left != RAFT_SPACE_ENOUGH;
	}
	return false;
}

static void begin_chore(struct replica *r, enum maintenance_kind kind)
{
	struct maintenance *m = r->maintenance;
	struct chore *c = &m->chores[kind];

	c->due = false;
	c->busy = true;
	c->has_space = space_of(r)->left == RAFT_SPACE_ENOUGH;
	c->table = kind == MAINTENANCE_DROP ? m->drops[--m->drop_count] : r->table;
	/* Not the applied index: a checkpoint makes only commits durable. */
	c->index = write_behind_committed(r);
	if (kind == MAINTENANCE_CHECKPOINT)
		m->entry_bytes = m->row_bytes = 0;
	work_submit(r->maintenance_lane, &kinds[kind], &c->work);
}

/* INSTANT_NEVER: it is not wanted, or cannot begin now. */
static struct instant time_of_chore(const struct replica *r, enum maintenance_kind kind)
{
	const struct chore *c = &r->maintenance->chores[kind];

	if (!c->due || c->busy || waits_for_space(r, kind))
		return INSTANT_NEVER;
	return kind == MAINTENANCE_CHECKPOINT ? instant_least(c->at, r->maintenance->quiet_at) : c->at;
}

void maintenance_turn(struct replica *r)
{
	work_take_over(r->maintenance_lane);
	for (enum maintenance_kind kind = 0; kind < MAINTENANCE_COUNT && !r->failed; kind++)
		if (instant_passed(time_of_chore(r, kind), r->now))
			begin_chore(r, kind);
}

struct instant maintenance_deadline(const struct replica *r)
{
	struct instant at = INSTANT_NEVER;

	for (enum maintenance_kind kind = 0; kind < MAINTENANCE_COUNT; kind++)
		at = instant_least(at, time_of_chore(r, kind));
	return at;
}
