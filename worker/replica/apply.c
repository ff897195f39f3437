#include "worker/replica/apply.h"

#include <assert.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "worker/replica/state/leader_clock.h"
#include "worker/replica/base/work.h"
#include "worker/replica/state/apply_entry.h"
#include "worker/kv/txn/allowance.h"
#include "worker/kv/lease/locks.h"
#include "worker/kv/lease/timers.h"
#include "worker/replica/agreement.h"
#include "worker/replica/base/state_hashes.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/charges.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/lag.h"
#include "worker/replica/requests/reaper.h"
#include "worker/replica/requests/request.h"
#include "worker/replica/requests/waiters.h"
#include "worker/replica/requests/watch.h"
#include "worker/replica/snapshot/image_receive.h"
#include "worker/replica/snapshot/image_send.h"
#include "worker/replica/state/scan.h"
#include "worker/replica/log/compaction.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/state/retention.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/write_behind.h"

struct applier {
	struct entries waiting; /* committed, and behind r->submitted: the first has not found space yet */
	/* Used on the state lane only: */
	struct kv_changes *changes; /* those of one entry; reused */
	struct instant began; /* when the first entry of this turn was applied */
	uint64_t entries; /* since then */
};

/* The result of a write that this node was asked for: a slice of apply_work.results. */
struct outcome {
	uint64_t number, index;
	size_t from, size;
};

struct apply_work {
	struct work work;
	struct entries entries;
	uint64_t reserved; /* disk space, for them */
	struct outcome *outcomes;
	size_t outcome_count, outcome_cap;
	struct buf results;
	struct kv_meta meta; /* after the last entry */
	struct state_hashes hashes; /* noted on the way */
	uint64_t row_bytes; /* written for them */
	bool watched; /* there are watches, which want the feed */
	bool previous; /* one of them wants replaced records */
	struct feed feed;
	struct leader_clock clock;
	bool survey_outdated;
	struct buf woken; /* locks_list_affected() */
	struct buf access; /* gate_copy_changes() */
};

/* Replaces the state in use by one that came as an image. */
struct switch_work {
	struct work work;
	struct table *table;
	struct kv *kv; /* the new state machine; once the work has run, the old one */
	struct kv_meta meta;
	struct principals *principals; /* a copy for the loop */
	bool switched;
};

/* ---- on the state lane ---- */

/* Did this run of this node propose it? Then a request here may wait for the result. */
static bool is_mine(const struct replica *r, const struct kv_command *c)
{
	return c->origin_incarnation == r->identity.incarnation && c->origin_start == r->identity.start;
}

/* Keeps the result that begins at `from` if a request of this node waits for it; else drops it. */
static void keep_outcome(struct replica *r, struct apply_work *w, const struct entry *e, size_t from)
{
	struct reader reader = reader_of(blob_bytes(e->data));
	struct kv_command c;

	if (e->type != ENTRY_WRITE || !kv_command_get(&reader, &c) || !is_mine(r, &c)) {
		w->results.size = from;
		return;
	}
	if (w->outcome_count == w->outcome_cap) {
		w->outcome_cap = w->outcome_cap == 0 ? 16 : w->outcome_cap * 2;
		w->outcomes = xreallocarray(w->outcomes, w->outcome_cap, sizeof(*w->outcomes));
	}
	w->outcomes[w->outcome_count++] =
	    (struct outcome){ c.origin_number, e->pos.index, from, w->results.size - from };
}

/* The hash must be that of exactly this index, wherever the batch ends: all nodes compare it. */
static void note_hash(const struct replica *r, struct apply_work *w, const struct entry *e)
{
	const struct kv_meta *meta = kv_meta(r->kv);

	if (agreement_is_due(r, e))
		state_hashes_add(&w->hashes,
		    (struct state_hash){ .index = meta->applied_index, .hash = kv_state_hash(meta) });
}

static enum err run_apply(struct replica *r, struct work *work)
{
	struct apply_work *w = (struct apply_work *)work;
	struct applier *a = r->applier;
	uint64_t row_bytes = kv_row_bytes(r->kv);

	if (a->entries == 0)
		a->began = lane_now(r);
	a->entries += w->entries.count;
	leader_clock_set(r, &w->clock);
	for (size_t i = 0; i < w->entries.count; i++) {
		size_t from = w->results.size;
		enum err e;

		if ((e = apply_entry(r->kv, &w->entries.data[i], a->changes, &w->results)) != ERR_OK)
			return e;
		write_behind_note(r, entry_bytes(&w->entries.data[i]), a->changes);
		if (w->watched && (e = feed_add(&w->feed, r->kv, a->changes, w->previous)) != ERR_OK)
			return e;
		locks_list_affected(a->changes, &w->woken);
		gate_copy_changes(a->changes, &w->access);
		keep_outcome(r, w, &w->entries.data[i], from);
		note_hash(r, w, &w->entries.data[i]);
	}
	/* A large delete must not keep its memory until the next entry. */
	kv_changes_clear(a->changes);
	w->row_bytes = kv_row_bytes(r->kv) - row_bytes;
	w->meta = *kv_meta(r->kv);
	w->survey_outdated = kv_survey_is_outdated(r->kv);
	return ERR_OK;
}

/* Entries that were applied to the old state are committed to its own table before the switch:
 * apply_finish() commits only the new one. */
static enum err run_switch(struct replica *r, struct work *work)
{
	struct switch_work *w = (struct switch_work *)work;
	struct kv *old = r->kv;
	enum err e = write_behind_commit(r);

	/* The two are exchanged, so that free_switch() closes the old one. */
	r->kv = w->kv;
	w->kv = old;
	w->switched = true;
	if (e == ERR_OK)
		write_behind_restart(r);
	w->principals = principals_copy(kv_principals(r->kv));
	w->meta = *kv_meta(r->kv);
	return e != ERR_OK ? e : retention_restart(r);
}

enum err apply_finish(struct replica *r)
{
	struct applier *a = r->applier;
	enum err e = write_behind_finish(r);

	if (e != ERR_OK || a->entries == 0)
		return e;
	retention_show(r);
	metric_observe_span(r->metrics->apply_seconds, instant_between(a->began, lane_now(r)));
	metric_observe_count(r->metrics->apply_entries, a->entries);
	a->entries = 0;
	return ERR_OK;
}

/* ---- on the loop ---- */

void apply_init(struct replica *r)
{
	r->applier = xcalloc(1, sizeof(*r->applier));
	r->applier->changes = kv_changes_new();
}

void apply_fini(struct replica *r)
{
	entries_free(&r->applier->waiting);
	kv_changes_free(r->applier->changes);
	free(r->applier);
}

void apply_want_checkpoint(struct replica *r)
{
	maintenance_applied(r, compaction_presses(r, image_send_keeps(r)));
}

static void take_meta(struct replica *r, const struct kv_meta *meta)
{
	/* A new cluster begins at its level: that is no change to report. */
	if (meta->level > r->meta.level && r->meta.applied_index > 0)
		log_info("the feature level is %u now (%s)", meta->level, feature_text(meta->level));
	r->meta = *meta;
}

static void take_progress(struct replica *r)
{
	raft_applied(r->raft, r->meta.applied_index);
	request_applied(r, r->meta.applied_term);
	apply_want_checkpoint(r);
}

static void answer_write(struct replica *r, const struct apply_work *w, const struct outcome *o)
{
	struct pending *p = pending_find(r->pendings, o->number);
	struct bytes result = bytes_of(w->results.data + o->from, o->size);
	uint64_t cost = allowance_exceeded(result);

	if (cost != 0)
		reaper_note_cost(r, o->index, cost);
	/* The request may be over: its time was up, or its client has left. */
	if (p == NULL || p->stage != STAGE_WRITTEN)
		return;
	if (cost != 0) {
		p->allowance = attempt_allowance(r, cost);
		attempt_again(r, p);
		return;
	}
	p->index = o->index;
	if (!gate_takes_result(r, p, result))
		answer_result(r, p, result, r->meta.revision);
}

static void take_apply(struct replica *r, struct work *work)
{
	struct apply_work *w = (struct apply_work *)work;

	/* The meta data first: answers carry the revision. */
	take_meta(r, &w->meta);
	if (w->access.size > 0) {
		gate_take_changes(r, buf_bytes(&w->access));
		watches_recheck(r);
	}
	for (size_t i = 0; i < w->hashes.count; i++)
		agreement_note(r, w->hashes.list[i]);
	for (size_t i = 0; i < w->outcome_count; i++)
		answer_write(r, w, &w->outcomes[i]);
	watches_feed(r, &w->feed);
	waiters_wake(r, buf_bytes(&w->woken));
	if (w->survey_outdated)
		reaper_note_change(r);
	maintenance_note_rows(r, w->row_bytes);
	space_settle(r, w->reserved);
	take_progress(r);
}

static void free_apply(struct replica *r, struct work *work)
{
	struct apply_work *w = (struct apply_work *)work;

	(void)r;
	entries_free(&w->entries);
	free(w->outcomes);
	feed_free(&w->feed);
	buf_free(&w->woken);
	buf_free(&w->access);
	buf_free(&w->results);
	free(w);
}

static void take_state_switch(struct replica *r, struct work *work)
{
	struct switch_work *w = (struct switch_work *)work;

	take_meta(r, &w->meta);
	/* The old table is removed on the maintenance lane, because that takes long for a large state. */
	maintenance_drop(r, r->table);
	r->table = w->table;
	w->table = NULL;
	agreement_replaced(r);
	gate_take_principals(r, w->principals);
	w->principals = NULL;
	watches_recheck(r);
	watches_feed(r, &(struct feed){ 0 });
	take_progress(r);
}

/* Frees a switch that was taken over, and one that the node's end has interrupted. In the second case one of the two
 * tables is not in use: the new one if the switch has not run, the old one if it has. */
static void free_switch(struct replica *r, struct work *work)
{
	struct switch_work *w = (struct switch_work *)work;
	struct table *unused = w->table;

	kv_close(w->kv);
	principals_free(w->principals);
	/* The switch has run, so the new table is in use. replica_close() closes that one. */
	if (unused != NULL && w->switched) {
		unused = r->table;
		r->table = w->table;
	}
	tables_close(r->env.tables, unused);
	free(w);
}

static const struct work_kind apply_kind = { run_apply, take_apply, free_apply, PART_STATE, "the state" };
static const struct work_kind switch_kind = { run_switch, take_state_switch, free_switch, PART_STATE,
	"the state" };

/*
 * The state lane must never wait for space, because only that lane can free any. So an entry goes there only if its allowance
 * fits. One that writes much more than it carries must also leave what a start needs. Any other may use that up: the marks
 * of space.h allow for what is in the log.
 */
static bool reserve_for_entry(struct replica *r, const struct entry *e, uint64_t *reserved)
{
	struct reader reader = reader_of(blob_bytes(e->data));
	const struct space_view *s = space_of(r);
	struct kv_command c = { 0 };
	uint64_t bytes = 0, spare = 0;

	if (e->type == ENTRY_WRITE && kv_command_get(&reader, &c))
		bytes = charge_of_command(&c);
	if ((c.flags & KV_ALLOWANCE) != 0 && c.allowance > allowance_estimate(c.txn).bytes)
		spare = s->marks.spent;
	if (!space_reserve(r, bytes, spare))
		return false;
	*reserved += bytes;
	return true;
}

/* Returns how many of the entries have found space. */
static size_t submit_entries(struct replica *r, const struct entry *entries, size_t count)
{
	struct apply_work *w;
	uint64_t reserved = 0;
	size_t taken = 0;

	while (taken < count && reserve_for_entry(r, &entries[taken], &reserved))
		taken++;
	if (taken == 0)
		return 0;
	w = xcalloc(1, sizeof(*w));
	for (size_t i = 0; i < taken; i++) {
		/* A gap would apply entries to the wrong state: rather die than diverge. */
		assert(entries[i].pos.index == r->submitted + 1);
		r->submitted++;
		entries_add(&w->entries, &entries[i]);
		maintenance_note_applied(r, entry_bytes(&entries[i]));
	}
	w->reserved = reserved;
	w->watched = watches_count(r) > 0;
	w->previous = watches_want_previous(r);
	w->clock = leader_clock_read(r);
	work_submit(r->state_lane, &apply_kind, &w->work);
	return taken;
}

void apply_committed(struct replica *r, const struct raft_ready *rd)
{
	struct entries *waiting = &r->applier->waiting;
	size_t taken = waiting->count > 0 ? 0 : submit_entries(r, rd->committed, rd->committed_count);

	for (size_t i = taken; i < rd->committed_count; i++)
		entries_add(waiting, &rd->committed[i]);
}

void apply_resume(struct replica *r)
{
	struct entries *waiting = &r->applier->waiting, rest = { 0 };
	size_t taken = submit_entries(r, waiting->data, waiting->count);

	if (taken == 0)
		return;
	for (size_t i = taken; i < waiting->count; i++)
		entries_add(&rest, &waiting->data[i]);
	entries_free(waiting);
	*waiting = rest;
}

void apply_image(struct replica *r)
{
	struct received_image image = image_receive_take(r);
	struct switch_work *w = xcalloc(1, sizeof(*w));

	/* The image may contain writes that wait here for their result, and nobody can tell which. They are answered
	 * "unknown". */
	request_skipped(r, image.pos.term);
	scan_break(r, "the state was replaced by an image");
	/* Before the switch is submitted: results of the old state that are still on the lane must not count for the
	 * new one. */
	agreement_replacing(r);
	w->table = image.table;
	w->kv = image.kv;
	/* The next entry that raft hands out is the one after the image. */
	r->submitted = image.pos.index;
	entries_free(&r->applier->waiting);
	space_unpause(r);
	lag_note_commit(r, image.pos.index);
	work_submit(r->state_lane, &switch_kind, &w->work);
}
