#include "worker/replica/state/write_behind.h"

#include <stdlib.h>
#include <sys/param.h>

#include "worker/kv/table/overlay.h"
#include "worker/kv/quota/quotas.h"
#include "worker/kv/table/removals.h"
#include "worker/kv/values/value_files.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/window_saver.h"
#include "worker/replica/state/queue.h"
#include "worker/replica/state/stagger.h"

#define OVERLAY_BYTES_MAX (8 * 1024 * 1024)
/* The loop asks for a step at intervals. Steps without a pause would take a core from the requests. */
#define STEP_MS 1
#define STEP_RECORDS 64
/* The window's files get this much at a time, so that little is left for the commit. */
#define WINDOW_STEP_BYTES (64 * 1024)
/* About what the window needs for a change, besides its key and its old row. */
#define WINDOW_CHANGE_BYTES 64
#define POSTPONE_MS 500
/* A step removes this share of the rows that a small entry may delete at once: by default 256, which takes about a millisecond. */
#define STEP_ROWS_SHARE 16
/* Large deletes that follow each other must not put the commit off for ever. */
#define UNCOMMITTED_ROWS_MAX ((uint64_t)4 * KV_DELETE_KEYS_MAX)

enum commit_need {
	COMMIT_NONE, /* nothing has changed since the last one */
	COMMIT_IN_TIME,
	COMMIT_NOW,
};

struct write_behind {
	atomic_uint_least64_t committed, commits; /* an index and a count; the state lane sets them */
	atomic_uint_least64_t drain_bytes; /* a commit begins after so many; the loop sets it */
	_Atomic enum commit_need need;
	/* Used on the loop only: */
	struct work step;
	bool busy; /* the step is on the lane */
	uint64_t seen_committed, seen_commits;
	struct instant due_at; /* of the next step */
	struct {
		uint64_t index; /* 0: no removal is awaited */
		uint64_t reserved, row_bytes;
	} awaited; /* write_behind_await_removal() */
	uint64_t removed_row_bytes; /* of committed removals, until they are taken */
	/* Used on the state lane only: */
	uint64_t bytes, window_bytes; /* applied since the last commit; since the window was saved */
	uint64_t past_bytes; /* of the window's memory, for the revisions since the last commit */
	size_t owed; /* how many records to drain at the end of this turn */
	uint64_t owed_rows; /* how many pending rows to remove then */
	uint64_t large_rows; /* changed by large entries since the last commit */
	bool urgent; /* commit as soon as no row is pending */
	bool cannot_wait; /* remove all pending rows for that, also those of later entries */
	struct instant postponed_until; /* of the commit, for lack of a descriptor */
};

/* ---- on the state lane ---- */

void write_behind_restart(struct replica *r)
{
	/* A full disk must still take the dirty records, and its reserve depends on the size of a segment. */
	uint64_t bytes = r->o.segment_bytes / 4;

	overlay_set_memory(
	    kv_overlay(r->kv), bytes < OVERLAY_BYTES_MAX ? bytes : OVERLAY_BYTES_MAX, r->env.seed);
	atomic_store(&r->write_behind->committed, kv_meta(r->kv)->applied_index);
}

void write_behind_hurry(struct replica *r)
{
	atomic_compare_exchange_strong(
	    &r->write_behind->need, &(enum commit_need){ COMMIT_IN_TIME }, COMMIT_NOW);
}

/* The commit cannot wait beyond a segment. So each write pays for its share of the pending rows, and none is left by then. */
static void count_uncommitted(struct replica *r, size_t bytes)
{
	struct write_behind *b = r->write_behind;
	uint64_t pending = removals_pending(kv_removals(r->kv)),
		 left = r->o.segment_bytes - MIN(b->bytes, r->o.segment_bytes);

	if (pending > b->owed_rows)
		b->owed_rows += bytes >= left || r->o.write_behind.ns == 0
				    ? pending
				    : (pending - b->owed_rows) * bytes / left;
	b->bytes += bytes;
	if (b->bytes > atomic_load(&b->drain_bytes)) {
		b->owed++;
		atomic_store(&b->need, COMMIT_NOW);
	} else if (atomic_load(&b->need) == COMMIT_NONE) {
		atomic_store(&b->need, COMMIT_IN_TIME);
	}
	b->urgent |= b->bytes > r->o.segment_bytes || r->o.write_behind.ns == 0;
}

bool write_behind_note(struct replica *r, size_t bytes, const struct kv_changes *changes)
{
	struct write_behind *b = r->write_behind;
	uint64_t replaced = kv_changes_replaced_bytes(changes),
		 pending = removals_pending(kv_removals(r->kv));
	bool has_deferred = pending > 0 && kv_changes_are_large(changes);

	for (size_t i = 0; i < kv_changes_count(changes); i++) {
		struct kv_change c = kv_changes_at(changes, i);

		b->urgent |= c.table == TABLE_MEMBERS || c.table == TABLE_ACCESS ||
			     (c.table == TABLE_SETTINGS && !quota_is_row(c.key));
		b->cannot_wait |= c.table == TABLE_MEMBERS || c.table == TABLE_ACCESS;
	}
	if (has_deferred) {
		b->large_rows += kv_changes_total(changes);
		b->urgent = true;
	}
	if (b->cannot_wait || b->large_rows > UNCOMMITTED_ROWS_MAX)
		b->owed_rows = pending;
	/* A small entry may delete much, and the store's log keeps all of that until the commit. */
	count_uncommitted(r, has_deferred ? bytes : MAX(bytes, replaced));
	b->window_bytes += replaced;
	b->past_bytes += replaced + kv_changes_count(changes) * WINDOW_CHANGE_BYTES;
	if (b->past_bytes > r->o.window_memory / 4) {
		b->owed += kv_changes_count(changes);
		write_behind_hurry(r);
	}
	return has_deferred;
}

void write_behind_note_own(struct replica *r, size_t bytes)
{
	count_uncommitted(r, bytes);
}

static enum err commit_values(struct replica *r, bool defers_syncs)
{
	struct value_files *files = table_value_files(overlay_table(kv_overlay(r->kv)));
	enum err e;

	if (files == NULL)
		return kv_commit(r->kv);
	files->defers_syncs = defers_syncs;
	e = kv_commit(r->kv);
	files->defers_syncs = false;
	/* With nothing to commit, the syncs of the commit before may still be queued. */
	return e != ERR_OK || defers_syncs ? e : files->ops->finish_syncs(files);
}

static enum err commit_state(struct replica *r, bool defers_syncs)
{
	struct write_behind *b = r->write_behind;
	enum err e;

	if ((e = defers_syncs ? window_saver_queue_syncs(r) : window_saver_sync(r)) != ERR_OK ||
	    (e = commit_values(r, defers_syncs)) != ERR_OK)
		return e;
	b->bytes = b->window_bytes = b->past_bytes = b->owed = b->owed_rows = b->large_rows = 0;
	b->urgent = b->cannot_wait = false;
	atomic_store(&b->need, COMMIT_NONE);
	atomic_store(&b->committed, kv_meta(r->kv)->applied_index);
	atomic_fetch_add(&b->commits, 1);
	return ERR_OK;
}

enum err write_behind_commit(struct replica *r)
{
	return commit_state(r, false);
}

uint64_t write_behind_last_commit(const struct replica *r)
{
	return atomic_load(&r->write_behind->committed);
}

/* A commit waits until the window has a descriptor for its file. If too much is applied meanwhile, the worker ends instead, and
 * the next one applies that again. Either way the past is kept. */
static enum err commit_or_postpone(struct replica *r)
{
	struct write_behind *b = r->write_behind;
	bool may_wait = b->bytes <= r->o.segment_bytes;
	enum err e;

	if (may_wait && window_saver_is_behind(r) && !instant_passed(b->postponed_until, lane_now(r)))
		return ERR_OK;
	if ((e = commit_state(r, !b->urgent)) != ERR_NO_RESOURCES || !may_wait || !window_saver_is_behind(r))
		return e;
	b->postponed_until = instant_add(lane_now(r), span_ms(POSTPONE_MS));
	return ERR_OK;
}

enum err write_behind_finish(struct replica *r)
{
	struct write_behind *b = r->write_behind;
	bool more = true;
	enum err e;

	if (b->owed_rows > 0 && (e = removals_step(kv_removals(r->kv), b->owed_rows)) != ERR_OK)
		return e;
	b->owed_rows = 0;
	if (b->owed > 0 && (e = overlay_drain(kv_overlay(r->kv), b->owed, &more)) != ERR_OK)
		return e;
	b->owed = 0;
	if ((b->urgent || !more) && removals_pending(kv_removals(r->kv)) == 0)
		return commit_or_postpone(r);
	if (b->window_bytes < WINDOW_STEP_BYTES)
		return ERR_OK;
	b->window_bytes = 0;
	return window_saver_append(r);
}

static enum err run_drain_step(struct replica *r, struct work *w)
{
	(void)w;
	if (removals_pending(kv_removals(r->kv)) > 0)
		r->write_behind->owed_rows += MAX(r->o.listed_changes / STEP_ROWS_SHARE, 1);
	else if (atomic_load(&r->write_behind->need) != COMMIT_NONE)
		r->write_behind->owed += STEP_RECORDS;
	return ERR_OK;
}

/* ---- on the loop ---- */

void write_behind_init(struct replica *r)
{
	r->write_behind = xcalloc(1, sizeof(*r->write_behind));
	r->write_behind->drain_bytes = r->o.segment_bytes / 2;
	r->write_behind->due_at = INSTANT_NEVER;
}

void write_behind_fini(struct replica *r)
{
	free(r->write_behind);
}

/* The lane may have gone on to another table. It has then committed all that it applied to this one. */
uint64_t write_behind_committed(const struct replica *r)
{
	uint64_t index = atomic_load(&r->write_behind->committed);

	return index < r->meta.applied_index ? index : r->meta.applied_index;
}

static void take_drain_step(struct replica *r, struct work *w)
{
	(void)w;
	r->write_behind->busy = false;
}

static const struct work_kind drain_kind = { run_drain_step, take_drain_step, NULL, PART_STATE, "the state" };

void write_behind_await_removal(struct replica *r, uint64_t reserved, uint64_t row_bytes)
{
	struct write_behind *b = r->write_behind;

	b->awaited.index = r->meta.applied_index;
	b->awaited.reserved += reserved;
	b->awaited.row_bytes += row_bytes;
}

/* Steps follow each other until the removal is committed. */
static void follow_removal(struct replica *r, uint64_t committed)
{
	struct write_behind *b = r->write_behind;

	if (committed < b->awaited.index) {
		b->due_at = instant_least(b->due_at, instant_add(r->now, span_ms(STEP_MS)));
		return;
	}
	space_settle(r, b->awaited.reserved);
	b->removed_row_bytes += b->awaited.row_bytes;
	b->awaited.index = b->awaited.reserved = b->awaited.row_bytes = 0;
}

uint64_t write_behind_take_row_bytes(struct replica *r)
{
	uint64_t bytes = r->write_behind->removed_row_bytes;

	r->write_behind->removed_row_bytes = 0;
	return bytes;
}

/* On a full disk, only a commit gives space back. */
static void schedule_commit(struct replica *r, enum commit_need need)
{
	struct write_behind *b = r->write_behind;

	if (need == COMMIT_NOW || space_of(r)->left != RAFT_SPACE_ENOUGH) {
		b->due_at = instant_least(b->due_at, instant_add(r->now, span_ms(STEP_MS)));
	} else if (b->due_at.ns == INSTANT_NEVER.ns) {
		b->due_at = instant_add(r->now, stagger_span(r, r->o.write_behind));
		atomic_store(&b->drain_bytes, stagger_threshold(r, r->o.segment_bytes / 2));
	}
}

bool write_behind_turn(struct replica *r)
{
	struct write_behind *b = r->write_behind;
	uint64_t commits = atomic_load(&b->commits), committed = write_behind_committed(r);
	enum commit_need need = atomic_load(&b->need);
	bool has_committed = commits != b->seen_commits || committed != b->seen_committed;

	if (commits != b->seen_commits || need == COMMIT_NONE)
		b->due_at = INSTANT_NEVER;
	if (need != COMMIT_NONE)
		schedule_commit(r, need);
	if (b->awaited.index != 0)
		follow_removal(r, committed);
	b->seen_committed = committed;
	b->seen_commits = commits;
	if (instant_passed(write_behind_deadline(r), r->now)) {
		b->due_at = instant_add(r->now, span_ms(STEP_MS));
		b->busy = true;
		state_queue_submit(r, STATE_BACKGROUND, &drain_kind, &b->step);
	}
	return has_committed;
}

struct instant write_behind_deadline(const struct replica *r)
{
	const struct write_behind *b = r->write_behind;

	return b->busy ? INSTANT_NEVER : b->due_at;
}
