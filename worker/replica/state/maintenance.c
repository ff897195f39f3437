#include "worker/replica/state/maintenance.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/replica/base/chore.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/stagger.h"
#include "worker/replica/state/write_behind.h"
#include "worker/replica/log/compaction.h"

#define FLUSH_MS 100 /* the least time from one to the next */
/* Rows are flushed before their commit, too. Otherwise whoever evicts their page from the cache would wait for that. */
#define FLUSH_ROW_BYTES ((uint64_t)256 * 1024)
/* Under steady writes a checkpoint writes the same pages each time, so it comes late, unless much has been written. */
#define CHECKPOINT_MS 60000
#define CHECKPOINT_QUIET_MS 10000 /* after the last write */
/* Less is not worth a checkpoint then. A start applies it in no time, and each lone write would bring a checkpoint. */
#define CHECKPOINT_QUIET_BYTES ((uint64_t)64 * 1024)
/* Fewer rows bring no checkpoint by their size, however small the table is. */
#define CHECKPOINT_ROW_BYTES_LEAST ((uint64_t)8 * 1024 * 1024)
#define CHECKPOINT_PRESSED_MS 1000
#define CHECKPOINT_FULL_MS 200

struct table_chore {
	struct chore chore;
	struct table *table; /* the table in use when it began; for DROP, the one to drop */
	uint64_t index; /* FLUSH and CHECKPOINT: the index that the table contained then */
	uint64_t table_bytes; /* CHECKPOINT: the size of the table afterwards */
	bool has_commit; /* FLUSH: it completes one */
	bool is_left; /* DROP: its files could not be removed */
};

struct maintenance {
	struct table_chore chores[MAINTENANCE_COUNT];
	struct table **drops; /* tables that are to be dropped */
	size_t drop_count;
	bool has_leftovers;
	uint64_t entry_bytes, row_bytes; /* applied and written since the last checkpoint began */
	uint64_t unsaved_bytes; /* both, since the last one began that has left no entry out */
	uint64_t unflushed_bytes; /* of rows, since the last flush began */
	struct instant quiet_at; /* a checkpoint that is due and worth it begins then at the latest */
	struct instant flush_from; /* the next flush begins no earlier */
	/* The table of the last checkpoint, which contains everything up to saved_index durably. */
	const struct table *saved;
	uint64_t saved_index, saved_bytes;
	const struct table *flushed; /* likewise for the last flush */
	uint64_t flushed_index;
	bool has_commit; /* since the last flush began */
};

static struct table_chore *chore_of(struct work *w)
{
	return (struct table_chore *)w;
}

/* ---- on the lane ---- */

static enum err run_flush(struct replica *r, struct work *w)
{
	struct instant began = lane_now(r);
	enum err e = table_flush(chore_of(w)->table);

	if (e == ERR_OK && chore_of(w)->has_commit)
		metric_observe_span(r->metrics->etcd_disk_backend_commit_duration_seconds,
		    instant_between(began, lane_now(r)));
	return e;
}

static enum err run_checkpoint(struct replica *r, struct work *w)
{
	struct instant began = lane_now(r);
	enum err e = table_checkpoint(chore_of(w)->table);
	struct span took = instant_between(began, lane_now(r));

	if (e != ERR_OK)
		return e;
	chore_of(w)->table_bytes = table_facts(chore_of(w)->table).bytes;
	metric_observe_span(r->metrics->checkpoint_seconds, took);
	log_debug("checkpoint finished took=%" PRId64 "ms", span_to_ms(took));
	return ERR_OK;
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
	[MAINTENANCE_DROP] = { run_drop, take_chore, NULL, PART_STATE, "the state" },
};

static void take_chore(struct replica *r, struct work *w)
{
	struct maintenance *m = r->maintenance;
	struct table_chore *c = chore_of(w);
	enum maintenance_kind kind = (enum maintenance_kind)(c - m->chores);

	c->chore.busy = false;
	m->has_leftovers |= c->is_left;
	if (kind == MAINTENANCE_CHECKPOINT) {
		/* Only now is the state durable up to that index, and the log may be compacted. */
		m->saved = c->table;
		m->saved_index = c->index;
		m->saved_bytes = c->table_bytes;
	} else if (kind == MAINTENANCE_FLUSH) {
		m->flushed = c->table;
		m->flushed_index = c->index;
	} else if (kind == MAINTENANCE_DROP && m->drop_count > 0) {
		maintenance_want(r, kind, span_ms(0));
	}
}

/* A quarantined state needs no entries: the image that replaces it contains everything that is committed now. */
static uint64_t first_needed_by_state(const struct replica *r)
{
	struct raft_view v = raft_view(r->raft);

	if (raft_is_quarantined(r->raft))
		return MIN(v.commit, v.durable) + 1;
	return maintenance_durable(r) + 1;
}

static const struct log_holder checkpoint_holder = { first_needed_by_state, .yields = false };

void maintenance_init(struct replica *r)
{
	r->maintenance = xcalloc(1, sizeof(*r->maintenance));
	r->maintenance->quiet_at = INSTANT_NEVER;
	compaction_add_holder(r, &checkpoint_holder);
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
	chore_want(r, &r->maintenance->chores[kind].chore, from_now);
}

void maintenance_note_applied(struct replica *r, uint64_t bytes)
{
	r->maintenance->entry_bytes += bytes;
	r->maintenance->unsaved_bytes += bytes;
}

static void want_flush(struct replica *r)
{
	struct span pause = instant_between(r->now, r->maintenance->flush_from);

	maintenance_want(r, MAINTENANCE_FLUSH, pause.ns > 0 ? pause : span_ms(0));
}

void maintenance_note_rows(struct replica *r, uint64_t bytes)
{
	struct maintenance *m = r->maintenance;

	m->row_bytes += bytes;
	m->unsaved_bytes += bytes;
	if ((m->unflushed_bytes += bytes) > FLUSH_ROW_BYTES)
		want_flush(r);
}

static void schedule_checkpoint(struct replica *r, bool pressed)
{
	struct maintenance *m = r->maintenance;
	/* A start has to write all rows since the last checkpoint again, but no value that lies in a value file. */
	bool much = m->row_bytes > stagger_threshold(r, space_checkpoint_bytes(r->o.segment_bytes)) ||
		    (pressed && m->entry_bytes > r->o.segment_bytes / 4);
	/* On a full disk, the next delete needs the space that the last one has taken in the state's log. */
	int64_t ms = space_of(r)->left != RAFT_SPACE_ENOUGH ? CHECKPOINT_FULL_MS
		     : pressed                              ? CHECKPOINT_PRESSED_MS
							    : CHECKPOINT_MS;

	maintenance_want(r, MAINTENANCE_CHECKPOINT, much ? span_ms(0) : stagger_span(r, span_ms(ms)));
}

void maintenance_applied(struct replica *r, bool pressed)
{
	r->maintenance->quiet_at = instant_add(r->now, span_ms(CHECKPOINT_QUIET_MS));
	schedule_checkpoint(r, pressed);
}

void maintenance_want_checkpoint(struct replica *r)
{
	maintenance_applied(r, compaction_waits_for(r, &checkpoint_holder));
}

/* A checkpoint writes at most the whole table. So that of a small table is cheap, and may come early to keep its recovery short.
 * Ask only after a commit: a recovery goes back to the last one anyway, and would have to undo the pages of later rows. */
static bool is_checkpoint_cheap(const struct replica *r)
{
	const struct maintenance *m = r->maintenance;

	return m->row_bytes > stagger_threshold(r, MAX(m->saved_bytes, CHECKPOINT_ROW_BYTES_LEAST));
}

void maintenance_committed(struct replica *r)
{
	maintenance_note_rows(r, write_behind_take_row_bytes(r));
	r->maintenance->has_commit = true;
	want_flush(r);
	schedule_checkpoint(r, compaction_waits_for(r, &checkpoint_holder));
	if (is_checkpoint_cheap(r))
		maintenance_want(r, MAINTENANCE_CHECKPOINT, span_ms(0));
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
	return r->maintenance->drop_count > 0 || r->maintenance->chores[MAINTENANCE_DROP].chore.busy;
}

bool maintenance_has_leftovers(const struct replica *r)
{
	return r->maintenance->has_leftovers;
}

void maintenance_note_leftovers(struct replica *r)
{
	r->maintenance->has_leftovers = true;
}

uint64_t maintenance_durable(const struct replica *r)
{
	return r->maintenance->saved == r->table ? r->maintenance->saved_index : 0;
}

uint64_t maintenance_flushed(const struct replica *r)
{
	return r->maintenance->flushed == r->table ? r->maintenance->flushed_index : 0;
}

static void begin_chore(struct replica *r, enum maintenance_kind kind)
{
	struct maintenance *m = r->maintenance;
	struct table_chore *c = &m->chores[kind];

	c->table = kind == MAINTENANCE_DROP ? m->drops[--m->drop_count] : r->table;
	/* Not the applied index: a checkpoint makes only commits durable. */
	c->index = write_behind_committed(r);
	if (kind == MAINTENANCE_CHECKPOINT)
		m->entry_bytes = m->row_bytes = 0;
	if (kind == MAINTENANCE_CHECKPOINT && c->index == r->submitted)
		m->unsaved_bytes = 0;
	if (kind == MAINTENANCE_FLUSH) {
		c->has_commit = m->has_commit;
		m->has_commit = false;
		m->unflushed_bytes = 0;
		m->flush_from = instant_add(r->now, span_ms(FLUSH_MS));
	}
	chore_begin(r, &c->chore, &kinds[kind]);
}

/* INSTANT_NEVER: it is not wanted, or cannot begin now. */
static struct instant time_of_chore(const struct replica *r, enum maintenance_kind kind)
{
	const struct maintenance *m = r->maintenance;
	struct instant at = chore_time(&m->chores[kind].chore);

	if (kind != MAINTENANCE_CHECKPOINT || at.ns == INSTANT_NEVER.ns)
		return at;
	/* A checkpoint frees more space than it takes, but needs some first. */
	if (space_of(r)->left == RAFT_SPACE_NONE)
		return INSTANT_NEVER;
	/* The log is not compacted before the first checkpoint of a table. */
	if (m->unsaved_bytes < CHECKPOINT_QUIET_BYTES && m->saved == r->table)
		return at;
	return instant_least(at, m->quiet_at);
}

void maintenance_turn(struct replica *r)
{
	for (enum maintenance_kind kind = 0; kind < MAINTENANCE_COUNT; kind++)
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
