#include "worker/replica/state/applier.h"

#include <assert.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "common/soft_assert.h"
#include "worker/kv/access/principals.h"
#include "worker/kv/lease/locks.h"
#include "worker/kv/lease/timers.h"
#include "worker/kv/table/removals.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/apply_entry.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/state/queue.h"
#include "worker/replica/state/retention.h"
#include "worker/replica/state/write_behind.h"

/* Used on the state lane only. */
struct applier {
	struct kv_changes *changes; /* those of one entry; reused */
	struct instant began; /* when the first entry of this turn was applied */
	uint64_t entries; /* since then */
};

/* Replaces the state in use by one that came as an image. */
struct switch_work {
	struct work work;
	void (*done)(struct replica *r, struct principals *principals);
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
static void keep_outcome(struct replica *r, struct apply_batch *w, const struct entry *e, size_t from)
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
	    (struct write_outcome){ c.origin_number, e->pos.index, from, w->results.size - from };
}

/* The indexes at which worker/replica/agreement.h compares the states. */
static bool is_hash_due(const struct replica *r, const struct entry *e, uint64_t term_before)
{
	return e->pos.index % r->o.hash_every == 0 ||
	       (e->type == ENTRY_NOOP && (e->pos.term > term_before || blob_bytes(e->data).size > 0));
}

/* The hash must be that of exactly this index, wherever the batch ends: all nodes compare it. */
static void note_hash(
    const struct replica *r, struct apply_batch *w, const struct entry *e, uint64_t term_before)
{
	const struct kv_meta *meta = kv_meta(r->kv);

	if (is_hash_due(r, e, term_before))
		state_hashes_add(&w->hashes,
		    (struct state_hash){ .index = meta->applied_index, .hash = kv_state_hash(meta) });
}

static void copy_access_changes(const struct kv_changes *changes, struct buf *copy)
{
	for (size_t i = 0; i < kv_changes_count(changes); i++) {
		struct kv_change c = kv_changes_at(changes, i);

		if (c.table == TABLE_ACCESS) {
			wire_put_bytes(copy, c.key);
			wire_put_bytes(copy, c.new_record);
		}
	}
}

static enum err run_apply(struct replica *r, struct work *work)
{
	struct apply_batch *w = (struct apply_batch *)work;
	struct applier *a = r->applier;
	const struct kv_meta *meta = kv_meta(r->kv);
	uint64_t row_bytes = kv_row_bytes(r->kv);
	struct instant began = lane_now(r);

	if (a->entries == 0)
		a->began = began;
	a->entries += w->entries.count;
	leader_clock_set(r, &w->clock);
	kv_changes_set_fed(a->changes, w->watched);
	for (size_t i = 0; i < w->entries.count; i++) {
		const uint64_t term_before = meta->applied_term, compacted_before = meta->compacted;
		size_t from = w->results.size;
		enum err e;

		if ((e = apply_entry(r->kv, &w->entries.data[i], a->changes, &w->results)) != ERR_OK)
			return e;
		if (!w->may_defer && (e = removals_step(kv_removals(r->kv), UINT64_MAX)) != ERR_OK)
			return e;
		w->has_deferred |= write_behind_note(r, entry_bytes(&w->entries.data[i]), a->changes);
		if (w->watched && (e = feed_add(&w->feed, r->kv, a->changes, w->previous)) != ERR_OK)
			return e;
		if (meta->compacted != compacted_before)
			w->last_compaction = (struct compaction_step){ compacted_before, meta->compacted };
		locks_list_affected(a->changes, &w->woken);
		if (kv_changes_touch(a->changes, TABLE_ACCESS))
			copy_access_changes(a->changes, &w->access);
		began = slow_entries_note(&w->slow, w->entries.data[i].pos.index, began, lane_now(r));
		keep_outcome(r, w, &w->entries.data[i], from);
		note_hash(r, w, &w->entries.data[i], term_before);
	}
	/* A large delete must not keep its memory until the next entry. */
	kv_changes_clear(a->changes);
	w->row_bytes = kv_row_bytes(r->kv) - row_bytes;
	w->meta = *meta;
	w->token_growth = kv_token_growth(r->kv);
	w->survey_outdated = kv_survey_is_outdated(r->kv);
	return ERR_OK;
}

/* Entries that were applied to the old state are committed to its own table before the switch:
 * applier_finish() commits only the new one. */
static enum err run_switch(struct replica *r, struct work *work)
{
	struct switch_work *w = (struct switch_work *)work;
	struct kv *old = r->kv;
	enum err e = write_behind_commit(r);

	/* The two are exchanged, so that free_switch() closes the old one. */
	r->kv = w->kv;
	w->kv = old;
	w->switched = true;
	r->table_switches++;
	if (e == ERR_OK)
		write_behind_restart(r);
	w->principals = principals_copy(kv_principals(r->kv));
	w->meta = *kv_meta(r->kv);
	return e != ERR_OK ? e : retention_restart(r);
}

static void show_tally(struct metrics *m, struct kv_tally t)
{
	metric_add(m->etcd_mvcc_put_total, t.puts);
	metric_add(m->etcd_mvcc_delete_total, t.deletes);
	metric_set(m->etcd_debugging_mvcc_total_put_size_in_bytes,
	    m->etcd_debugging_mvcc_total_put_size_in_bytes->value + t.put_bytes);
	metric_add(m->etcd_debugging_lease_granted_total, t.leases_granted);
	metric_add(m->etcd_debugging_lease_revoked_total, t.leases_ended);
	if (m->etcd_server_is_leader->value != 0)
		metric_add(m->etcd_debugging_server_lease_expired_total, t.leases_expired);
}

enum err applier_finish(struct replica *r)
{
	struct applier *a = r->applier;
	enum err e = write_behind_finish(r);

	if (e != ERR_OK || a->entries == 0)
		return e;
	retention_show(r);
	show_tally(r->metrics, kv_take_tally(r->kv));
	metric_observe_span(r->metrics->apply_seconds, instant_between(a->began, lane_now(r)));
	metric_observe_count(r->metrics->apply_entries, a->entries);
	a->entries = 0;
	return ERR_OK;
}

/* ---- on the loop ---- */

void applier_init(struct replica *r)
{
	r->applier = xcalloc(1, sizeof(*r->applier));
	r->applier->changes = kv_changes_new();
	if (r->o.listed_changes == 0)
		r->o.listed_changes = KV_LISTED_DEFAULT;
	kv_changes_set_listed_max(r->applier->changes, r->o.listed_changes);
}

void applier_fini(struct replica *r)
{
	kv_changes_free(r->applier->changes);
	free(r->applier);
}

static void adopt_meta(struct replica *r, const struct kv_meta *meta)
{
	/* A new cluster begins at its level: that is no change to report. */
	if (meta->level > r->meta.level && r->meta.applied_index > 0)
		log_info("the feature level is %u now (%s)", meta->level, feature_text(meta->level));
	r->meta = *meta;
}

static void finish_apply(struct replica *r, struct work *work)
{
	struct apply_batch *w = (struct apply_batch *)work;

	soft_assert(w->meta.applied_index == w->entries.data[w->entries.count - 1].pos.index);
	soft_assert(w->meta.applied_index > r->meta.applied_index && w->meta.level >= r->meta.level);
	/* The meta data first: answers carry the revision. */
	adopt_meta(r, &w->meta);
	if (w->last_compaction.to != 0)
		r->last_compaction = w->last_compaction;
	r->token_growth = w->token_growth;
	if (w->has_deferred) {
		write_behind_await_removal(r, w->reserved, w->row_bytes);
		w->reserved = w->row_bytes = 0;
	}
	for (size_t i = 0; i < w->entries.count; i++)
		maintenance_note_applied(r, entry_bytes(&w->entries.data[i]));
	maintenance_note_rows(r, w->row_bytes);
	w->done(r, w);
	maintenance_want_checkpoint(r);
}

static void free_apply(struct replica *r, struct work *work)
{
	struct apply_batch *w = (struct apply_batch *)work;

	(void)r;
	entries_free(&w->entries);
	free(w->outcomes);
	feed_free(&w->feed);
	buf_free(&w->slow.list);
	buf_free(&w->woken);
	buf_free(&w->access);
	buf_free(&w->results);
	free(w);
}

void applier_submit(struct replica *r, struct apply_batch *w)
{
	static const struct work_kind kind = { run_apply, finish_apply, free_apply, PART_STATE, "the state" };

	for (size_t i = 0; i < w->entries.count; i++) {
		/* A gap would apply entries to the wrong state: rather die than diverge. */
		assert(w->entries.data[i].pos.index == r->submitted + 1);
		r->submitted++;
	}
	w->clock = leader_clock_read(r);
	/* A removal fills the table's log. Only an allowance reserves space for that, and a full disk needs that space back soon. */
	w->may_defer = r->meta.level >= FEATURE_LEVEL_ALLOWANCES && space_has_plenty(r);
	state_queue_submit(r, STATE_APPLY, &kind, &w->work);
}

static void finish_state_switch(struct replica *r, struct work *work)
{
	struct switch_work *w = (struct switch_work *)work;

	adopt_meta(r, &w->meta);
	/* The old table is removed on the maintenance lane, because that takes long for a large state. */
	maintenance_drop(r, r->table);
	r->table = w->table;
	w->table = NULL;
	r->backfill_since = r->now;
	w->done(r, w->principals);
	w->principals = NULL;
	maintenance_want_checkpoint(r);
}

/* Frees a switch that was taken over, and one that the node's end has interrupted. In the second case one of the two
 * tables is not in use: the new one if the switch has not run, the old one if it has. */
static void free_switch(struct replica *r, struct work *work)
{
	struct switch_work *w = (struct switch_work *)work;
	struct table *unused = w->table;

	kv_close(w->kv);
	principals_free(w->principals);
	/* The switch has run, so the new table is in use. state_fini() closes that one. */
	if (unused != NULL && w->switched) {
		unused = r->table;
		r->table = w->table;
	}
	tables_close(r->env.tables, unused);
	free(w);
}

void applier_switch(struct replica *r, struct table *table, struct kv *kv, uint64_t index,
    void (*done)(struct replica *r, struct principals *principals))
{
	static const struct work_kind kind = { run_switch, finish_state_switch, free_switch, PART_STATE,
		"the state" };
	struct switch_work *w = xcalloc(1, sizeof(*w));

	w->done = done;
	w->table = table;
	w->kv = kv;
	r->submitted = index;
	state_queue_submit(r, STATE_BARRIER, &kind, &w->work);
}
