#include <assert.h>
#include <stdlib.h>

#include "common/soft_assert.h"
#include "worker/kv/lease/expiry.h"
#include "worker/kv/values/blanker.h"
#include "worker/kv/values/collector.h"
#include "worker/kv/history/backfill.h"
#include "worker/kv/history/revision_draft.h"
#include "worker/kv/hash.h"
#include "worker/kv/lease/sessions.h"
#include "worker/kv/lease/timers.h"
#include "worker/kv/image/image_scan.h"
#include "worker/kv/settings.h"
#include "worker/kv/meta.h"
#include "worker/kv/image/mirror.h"
#include "worker/kv/quota/quotas.h"
#include "worker/kv/scrub.h"
#include "worker/kv/tokens.h"

/* Up to this size, a state that gets value files keeps its older values in its rows. A larger one is rebuilt. */
#define SMALL_STATE_BYTES ((uint64_t)8 * 1024 * 1024)
/* Listed deletions go to the removals in groups of this size. If a group has only neighbours, it takes one range. */
#define REMOVAL_GROUP_KEYS 128

static enum err load_marks(struct kv *kv)
{
	struct mark_record mark;
	bool there;
	enum err e;

	if ((e = mark_load(kv->table, &kv->scratch, MARK_COPY, &mark, &kv->is_copy)) != ERR_OK)
		return e;
	kv->copied_index = kv->is_copy ? mark.index : 0;
	if ((e = mark_load(kv->table, &kv->scratch, MARK_DISPUTE, &mark, &there)) != ERR_OK)
		return e;
	kv->disputed = there ? mark.index : 0;
	if ((e = mark_load(kv->table, &kv->scratch, MARK_QUARANTINE, &mark, &there)) == ERR_OK && there)
		kv->quarantine = bytes_dup_text(mark.text);
	return e;
}

static enum err load_wall_time(struct kv *kv)
{
	enum err e = wall_time_load(kv->table, &kv->scratch, &kv->stored_wall_ms);

	window_reset_timed(kv->window, kv->meta.revision, kv->stored_wall_ms);
	kv->meta.wall_ms = kv->stored_wall_ms;
	return e;
}

static enum err store_wall_time(struct kv *kv)
{
	uint64_t wall_ms = window_wall_ms(kv->window, kv->meta.revision);

	if (wall_ms == kv->stored_wall_ms)
		return ERR_OK;
	kv->stored_wall_ms = wall_ms;
	return wall_time_store(kv->table, &kv->scratch, wall_ms);
}

enum err kv_open(struct kv **out, struct table *t)
{
	struct kv *kv = xcalloc(1, sizeof(*kv));
	enum err e;

	kv->overlay = overlay_new(t);
	kv->removals = removals_new(overlay_table(kv->overlay));
	kv->view.table = kv->table = removals_table(kv->removals);
	kv->view.values = &kv->values;
	kv->principals = principals_new();
	kv->quotas = quotas_new();
	kv->timers = timers_new();
	e = meta_load(t, &kv->scratch, &kv->meta);
	/* A state without entries is as empty as a new cluster. */
	if (kv->meta.revision == 0)
		kv->meta.revision = 1;
	kv->view.window = kv->window = window_new(kv->meta.revision);
	if (e != ERR_OK || (e = settings_load(kv)) != ERR_OK || (e = load_marks(kv)) != ERR_OK ||
	    (e = load_wall_time(kv)) != ERR_OK || (e = principals_load(kv->principals, t)) != ERR_OK ||
	    (e = quotas_load(kv)) != ERR_OK || (e = sessions_load_index(kv)) != ERR_OK ||
	    (e = values_open(&kv->values, kv->table)) != ERR_OK) {
		kv_close(kv);
		kv = NULL;
	}
	*out = kv;
	return e;
}

void kv_close(struct kv *kv)
{
	if (kv == NULL)
		return;
	assert(kv->scan == NULL && kv->mirror == NULL);
	scrub_free(kv->scrub);
	blanker_free(kv->blanker);
	collector_free(kv->collector);
	backfill_free(kv->backfill);
	values_fini(&kv->values);
	free(kv->quarantine);
	removals_free(kv->removals);
	overlay_free(kv->overlay);
	view_fini(&kv->view);
	window_free(kv->window);
	buf_free(&kv->range_end);
	buf_free(&kv->page_start);
	principals_free(kv->principals);
	quotas_free(kv->quotas);
	buf_free(&kv->needs);
	timers_free(kv->timers);
	buf_free(&kv->replayed);
	buf_free(&kv->row_key);
	buf_free(&kv->scratch);
	free(kv);
}

const struct kv_meta *kv_meta(const struct kv *kv)
{
	return &kv->meta;
}

const struct principals *kv_principals(const struct kv *kv)
{
	return kv->principals;
}

struct window *kv_window(struct kv *kv)
{
	return kv->window;
}

struct overlay *kv_overlay(struct kv *kv)
{
	return kv->overlay;
}

struct values *kv_values(struct kv *kv)
{
	return &kv->values;
}

struct removals *kv_removals(struct kv *kv)
{
	return kv->removals;
}

bool kv_lacks_value_files(const struct kv *kv)
{
	return mirror_values_of(kv) == MIRROR_MOVES_VALUES;
}

int64_t kv_token_growth(const struct kv *kv)
{
	return kv->token_growth;
}

uint64_t kv_row_bytes(const struct kv *kv)
{
	return kv->row_bytes;
}

uint64_t kv_table_bytes(const struct kv *kv)
{
	return table_facts(kv->table).bytes;
}

/* A state that is being mirrored, or will be, must not get stubs: they would point into the files of another state. */
static enum err follow_settings(struct kv *kv)
{
	struct table_facts facts;
	enum err e = settings_load(kv);

	if (e != ERR_OK || !kv_lacks_value_files(kv) || kv->mirror != NULL)
		return e;
	facts = table_facts(kv->table);
	if (facts.counted && facts.bytes <= SMALL_STATE_BYTES)
		values_keep_apart(&kv->values);
	return ERR_OK;
}

/* Sets *row to what the table has now. With `defers`, the caller gives the row to the removals. */
static enum err write_row(struct kv *kv, const struct kv_change *c, bool defers, struct bytes *row)
{
	enum err e;

	*row = c->new_record;
	/* The next change of a superseded record has it as its old record, and would not release its value. */
	if (c->table == TABLE_KEYS &&
	    ((e = values_release(&kv->values, c->key, c->old_record, kv->meta.revision)) != ERR_OK ||
		(!c->superseded && (e = values_store(&kv->values, c->key, row)) != ERR_OK)))
		return e;
	if (defers)
		return ERR_OK;
	return row->size > 0 ? table_put(kv->table, c->table, c->key, *row)
			     : table_remove(kv->table, c->table, c->key);
}

static enum err write_change(struct kv *kv, const struct kv_change *change, bool defers)
{
	struct bytes row;
	enum err e;

	if (kv->scan != NULL && (e = image_scan_put_aside(kv->scan, change)) != ERR_OK)
		return e;
	if (kv->scrub != NULL)
		scrub_note(kv->scrub, change);
	if ((e = write_row(kv, change, defers, &row)) != ERR_OK)
		return e;
	if (kv->mirror != NULL)
		mirror_note(kv->mirror, change, row);
	kv->row_bytes += ROW_COST + change->key.size + change->old_record.size + row.size;
	if (change->old_record.size > 0)
		hash_subtract(&kv->meta.hash, change->table, change->key, change->old_record);
	if (row.size > 0)
		hash_add(&kv->meta.hash, change->table, change->key, row);
	if (change->table == TABLE_SETTINGS)
		return quota_is_row(change->key) ? quotas_note_change(kv, change) : follow_settings(kv);
	if (change->table == TABLE_ACCESS)
		return principals_set(kv->principals, change->key, change->new_record);
	if (change->table == TABLE_LEASES) {
		e = timers_note_change(kv->timers, kv->principals, change);
		return e != ERR_OK ? e : sessions_note_change(kv, change);
	}
	return change->table == TABLE_TOKENS ? tokens_note_change(kv, change) : ERR_OK;
}

/* --- the deletions of a large entry --- */

static enum err write_change_of_range(void *arg, const struct kv_change *change)
{
	return write_change(arg, change, true);
}

/* They may come first, because no earlier change has a key within them. */
static enum err write_deleted_ranges(struct kv *kv, const struct kv_changes *changes)
{
	enum err e = ERR_OK;

	for (size_t i = 0; e == ERR_OK && i < changes_range_count(changes); i++) {
		const struct deleted_range *d = changes_range_at(changes, i).range;

		if ((e = deleted_range_walk(d, kv->table, UINT64_MAX, write_change_of_range, kv)) == ERR_OK)
			e = removals_add(kv->removals, d->table, d->keys, d->rows);
	}
	return e;
}

/* Only these two tables lose many rows at once, and write_change() reads no deleted row of theirs. */
static bool can_defer_removal(const struct kv_change *c)
{
	return c->new_record.size == 0 && !c->superseded &&
	       (c->table == TABLE_KEYS || c->table == TABLE_LEASES);
}

struct removal_group {
	struct removals *removals;
	enum kv_table table;
	struct bytes keys[REMOVAL_GROUP_KEYS];
	size_t count;
};

static enum err end_removal_group(struct removal_group *g)
{
	size_t count = g->count;

	g->count = 0;
	return count == 0 ? ERR_OK : removals_add_keys(g->removals, g->table, g->keys, count);
}

static enum err add_to_removal_group(void *arg, const struct kv_change *c)
{
	struct removal_group *g = arg;
	enum err e = ERR_OK;

	if (!can_defer_removal(c))
		return ERR_OK;
	if (c->table != g->table || g->count == REMOVAL_GROUP_KEYS)
		e = end_removal_group(g);
	g->table = c->table;
	g->keys[g->count++] = c->key;
	return e;
}

static enum err defer_listed_removals(struct kv *kv, const struct kv_changes *changes)
{
	struct removal_group group = { .removals = kv->removals };
	enum err e = changes_walk_latest(changes, add_to_removal_group, &group);

	return e != ERR_OK ? e : end_removal_group(&group);
}

/* --- writing an entry --- */

static enum err write_all_changes(struct kv *kv, const struct kv_changes *changes)
{
	bool is_large = kv_changes_are_large(changes);
	enum err e = write_deleted_ranges(kv, changes);

	for (size_t i = 0; e == ERR_OK && i < kv_changes_count(changes); i++) {
		struct kv_change change = kv_changes_at(changes, i);

		e = write_change(kv, &change, is_large && can_defer_removal(&change));
	}
	return e == ERR_OK && is_large ? defer_listed_removals(kv, changes) : e;
}

static enum err advance_revision(struct kv *kv, uint64_t time_ms, struct kv_changes *changes)
{
	bool changes_key = changes_make_revision(changes);
	enum err e = ERR_OK;

	kv->meta.revision = meta_next_revision(&kv->meta, changes_key);
	/* The window needs revisions without gaps, and old records that can be trusted. */
	if (kv->meta.level < FEATURE_LEVEL_REVISIONS || kv->quarantine != NULL)
		window_reset(kv->window, kv->meta.revision);
	else if (changes_key)
		e = window_record(kv->window, time_ms, kv->entry_wall_ms, changes, kv->table);
	if (kv->entry_wall_ms != 0)
		kv->meta.wall_ms = kv->entry_wall_ms;
	kv->entry_wall_ms = 0;
	/* If the window has not kept the deleted ranges, live watches still need their keys. */
	if (e == ERR_OK && changes->deleted.rows > 0 && changes->revision == NULL && changes->is_fed)
		e = revision_draft_share(
		    changes, kv->table, (struct window_revision){ .number = kv->meta.revision }, false);
	return e;
}

enum err kv_write_changes(
    struct kv *kv, uint64_t term, uint64_t index, uint64_t time_ms, struct kv_changes *changes)
{
	enum err e;

	assert(index == kv->meta.applied_index + 1);
	kv->unwritten = true;
	/* Before the changes are written: one of them may raise the feature level. */
	if ((e = advance_revision(kv, time_ms, changes)) != ERR_OK ||
	    (e = write_all_changes(kv, changes)) != ERR_OK)
		return e;
	soft_assert(window_extent(kv->window).newest == kv->meta.revision);
	kv->meta.applied_term = term;
	kv->meta.applied_index = index;
	if (time_ms > kv->meta.time_ms)
		kv->meta.time_ms = time_ms;
	return ERR_OK;
}

static enum err restart_leases(struct kv *kv, uint64_t index, struct kv_changes *changes)
{
	const struct run_entry entry = { .changes = changes, .index = index, .time_ms = kv->meta.time_ms };
	uint64_t lease = 0;
	enum err e;

	do {
		struct run r = run_begin(kv, &entry, NULL);

		kv_changes_clear(changes);
		lease = expiry_restart_next(&r, lease);
		buf_free(&r.vacated);
		e = r.error != ERR_OK ? r.error : write_all_changes(kv, changes);
	} while (e == ERR_OK && lease != 0);
	return e;
}

enum err kv_move_log(struct kv *kv, uint64_t term, uint64_t index, struct bytes members, unsigned level)
{
	struct kv_changes *changes = kv_changes_new();
	enum err e;

	assert(index >= kv->meta.applied_index && term >= kv->meta.applied_term);
	/* The functions below accept only the entry that follows the applied index. */
	kv->meta.applied_index = index - 1;
	if ((e = restart_leases(kv, index, changes)) == ERR_OK &&
	    (e = kv_apply_members(kv, index, members, level, changes)) == ERR_OK &&
	    (level < FEATURE_LEVEL_SESSIONS || (e = setting_raise(kv, SETTING_MOVED,
						    &(uint64_t){ kv->meta.revision }, changes)) == ERR_OK) &&
	    (e = kv_write_changes(kv, term, index, kv->meta.time_ms, changes)) == ERR_OK)
		e = kv_commit(kv);
	kv_changes_free(changes);
	return e != ERR_OK ? e : kv_dispute(kv, 0);
}

enum err kv_move(struct kv *kv, uint64_t term, uint64_t index, struct bytes members, unsigned level)
{
	kv->meta.revision = index;
	window_reset(kv->window, kv->meta.revision);
	return kv_move_log(kv, term, index, members, level);
}

enum err kv_protect_move(struct kv *kv, struct bytes first_admins, struct buf *report)
{
	const struct kv_first_admins first = {
		.names = first_admins, .level = kv->meta.level, .report = report
	};
	struct kv_changes *changes = kv_changes_new();
	enum err e = kv_add_first_admins(kv, &first, kv->meta.applied_index, changes);

	kv->unwritten |= kv_changes_count(changes) > 0;
	if (e == ERR_OK)
		e = write_all_changes(kv, changes);
	kv_changes_free(changes);
	return e != ERR_OK ? e : kv_commit(kv);
}

enum err kv_date_move(struct kv *kv, uint64_t wall_ms)
{
	window_reset_timed(kv->window, kv->meta.revision, wall_ms);
	kv->meta.wall_ms = wall_ms;
	kv->unwritten = true;
	return kv_commit(kv);
}

enum err kv_commit(struct kv *kv)
{
	enum err e;

	if (!kv->unwritten)
		return ERR_OK;
	/* The applied index must be in the same unit as the records, or a restart would apply entries twice or not at
	 * all. */
	if ((e = meta_store(kv->table, &kv->scratch, &kv->meta)) == ERR_OK &&
	    (e = store_wall_time(kv)) == ERR_OK)
		e = values_commit(&kv->values);
	if (e != ERR_OK)
		return e;
	soft_assert(removals_pending(kv->removals) == 0);
	kv->unwritten = false;
	collector_note_commit(kv->collector);
	backfill_note_commit(kv->backfill);
	window_note_commit(kv->window);
	return ERR_OK;
}

bool kv_is_image(const struct kv *kv)
{
	return kv->is_copy && kv->copied_index == kv->meta.applied_index;
}

bool kv_is_copy(const struct kv *kv)
{
	return kv->is_copy;
}

bool kv_was_copy(const struct kv *kv)
{
	return kv->copied_index != 0;
}

/* `e` is the result of changing a mark. */
static enum err flush_mark(struct kv *kv, enum err e)
{
	kv->unwritten = true;
	return e != ERR_OK || (e = kv_commit(kv)) != ERR_OK ? e : table_flush(kv->table);
}

enum err kv_confirm(struct kv *kv)
{
	enum err e = flush_mark(kv, mark_remove(kv->table, MARK_COPY));

	if (e != ERR_OK)
		return e;
	kv->is_copy = false;
	return ERR_OK;
}

enum err kv_quarantine(struct kv *kv, struct bytes why)
{
	enum err e =
	    flush_mark(kv, mark_store(kv->table, &kv->scratch, MARK_QUARANTINE, kv->meta.applied_index, why));

	if (e != ERR_OK)
		return e;
	free(kv->quarantine);
	kv->quarantine = bytes_dup_text(why);
	window_reset(kv->window, kv->meta.revision);
	return ERR_OK;
}

const char *kv_quarantined(const struct kv *kv)
{
	return kv->quarantine;
}

enum err kv_dispute(struct kv *kv, uint64_t index)
{
	if (index == kv->disputed)
		return ERR_OK;
	kv->disputed = index;
	return flush_mark(kv, index == 0
				  ? mark_remove(kv->table, MARK_DISPUTE)
				  : mark_store(kv->table, &kv->scratch, MARK_DISPUTE, index, bytes_text("")));
}

uint64_t kv_disputed(const struct kv *kv)
{
	return kv->disputed;
}
