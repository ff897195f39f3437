#include "worker/kv/history/versions.h"

#include <string.h>
#include <sys/param.h>

#include "worker/kv/txn/slice.h"

/* --- the reach --- */

/* Revision 1 is the empty store, before which nothing lies. */
void reach_put(struct kv *kv, bool reached, struct buf *out)
{
	uint64_t floor = kv_floor(kv);

	kv_reach_put(
	    out, &(struct kv_reach){ .floor = floor,
		     .floor_ms = window_wall_ms(kv->window, MAX(floor, window_timed_from(kv->window))),
		     .reached = reached && floor > 1 });
}

static bool has_reach(uint8_t kind)
{
	return (kind >= STEP_HISTORY && kind <= STEP_GET_REVISION) || kind == STEP_LIST_CHANGES;
}

bool reach_of_result(const struct kv_result *result, struct kv_step_result *step, struct kv_reach *out)
{
	struct reader r = reader_of(result->steps);

	if (result->error != ERR_OK || !kv_step_result_get(&r, step) || !has_reach(step->kind))
		return false;
	r = reader_of(step->records);
	return kv_reach_get(&r, out);
}

/* --- the versions of a key --- */

static enum err find_first_version(struct run *r, const struct kv_step *s, struct window_version *out)
{
	uint64_t as_of = s->number == 0 ? r->revision : MIN(s->number - 1, r->revision);
	struct bytes row = { NULL, 0 };
	enum err e;

	/* A further page begins right before a known version, so one step back from that finds its first one. From the present it would
	 * take a step for each version on the earlier pages. */
	if (as_of < r->revision && as_of >= kv_floor(r->kv)) {
		out->revision = as_of + 1;
		if ((e = window_version_before(r->kv->window, s->key, out)) != ERR_COMPACTED)
			return e;
	}
	if (as_of < kv_floor(r->kv))
		return kv_floor(r->kv) > 1 ? ERR_COMPACTED : ERR_NOT_FOUND;
	if ((e = view_get(r->view, TABLE_KEYS, s->key, &row)) != ERR_OK && e != ERR_NOT_FOUND)
		return e;
	return window_version_at(r->kv->window, as_of, s->key, row, out, &r->view->undos);
}

/* Copies the version's row, or the byline of a deletion, because the next look at the window may overwrite it. */
static enum err copy_version(
    struct run *r, const struct window_version *v, struct buf *copy, struct bytes *byline)
{
	struct window_revision deletion = { 0 };
	struct record record = { 0 };
	enum err e = ERR_OK;

	buf_clear(copy);
	buf_append(copy, v->record);
	r->view->scanned_bytes += row_bytes_without_byline(v->record);
	if (v->record.size > 0) {
		e = record_get(buf_bytes(copy), &record);
		*byline = record.byline;
		return e;
	}
	if (r->kv->meta.level >= FEATURE_LEVEL_BYLINES &&
	    (e = slice_read_revision(r, v->revision, &deletion)) == ERR_OK)
		buf_append(copy, window_first_change(deletion.changes).byline);
	*byline = buf_bytes(copy);
	return e;
}

/* Counts the version in the result, unless the step wants another author. */
static enum err append_version(
    struct run *r, const struct kv_step *s, const struct window_version *v, struct kv_step_result *result)
{
	struct kv *kv = r->kv;
	struct kv_stamp stamp = { .revision = v->revision };
	struct bytes byline = { NULL, 0 };
	const enum err e = copy_version(r, v, &kv->scratch, &byline);

	if (e != ERR_OK || (s->value.size > 0 && !bytes_equal(byline_of(byline).author, s->value)))
		return e;
	if (v->revision >= kv_floor(kv))
		stamp.wall_ms = window_wall_ms(kv->window, v->revision);
	kv_stamp_put(r->out, &stamp);
	result->count++;
	if (v->record.size > 0)
		return run_tell(r, s->key, buf_bytes(&kv->scratch), (s->flags & KV_KEYS_ONLY) != 0);
	record_tell_deletion(s->key, v->revision, byline, &r->budget.audience, r->out);
	return ERR_OK;
}

/* Offsets count from the beginning of the run's result. */
struct history_place {
	size_t reach_at;
	size_t start; /* run_result_bytes() when the page began */
	uint64_t scanned_before; /* view->scanned_bytes when the page began */
	uint64_t
	    listed; /* the revision of the last version that the page has dealt with; 0: there is none yet */
	uint64_t passed; /* versions of other authors */
};

/* The floor may have risen during a pause. */
static enum err find_version_after_pause(struct run *r, const struct kv_step *s, struct window_version *v)
{
	return v->revision <= kv_floor(r->kv) ? ERR_NOT_FOUND
					      : window_version_before(r->kv->window, s->key, v);
}

/* Appends versions until the page is full. ERR_NOT_FOUND: there are no more. */
static enum err append_versions(
    struct run *r, const struct kv_step *s, struct history_place *place, struct kv_step_result *result)
{
	uint64_t scanned_before = place->scanned_before;
	struct window_version v = { .revision = place->listed };
	enum err e = place->listed == 0 ? find_first_version(r, s, &v) : find_version_after_pause(r, s, &v);

	for (; e == ERR_OK; e = window_version_before(r->kv->window, s->key, &v)) {
		/* After a compaction the window may still hold versions below the floor, which must stay hidden. */
		bool is_last = v.revision <= kv_floor(r->kv);
		size_t bytes =
		    s->key.size + ((s->flags & KV_KEYS_ONLY) != 0 ? 0 : row_bytes_without_byline(v.record));
		const uint64_t count = result->count;

		if (is_last && v.record.size == 0)
			return ERR_NOT_FOUND;
		/* The first version always fits, so that a client makes progress. */
		if (result->count == run_page_keys(r, s) || place->passed == KV_PAGE_SKIPS_MAX ||
		    (place->listed != 0 &&
			(run_result_bytes(r) - place->start + bytes > r->limits->page_bytes ||
			    r->view->scanned_bytes - scanned_before > r->limits->page_visit_bytes)))
			return ERR_OK;
		if ((e = append_version(r, s, &v, result)) != ERR_OK)
			return e;
		place->passed += result->count == count;
		if (is_last)
			return ERR_NOT_FOUND;
		place->listed = v.revision;
		if (slice_is_over(r))
			return ERR_BUSY;
	}
	return e;
}

/* Writes the reach twice: first to reserve its place, then as it is after the walk. */
enum err step_history(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct buf *reach = &r->kv->scratch;
	struct history_place place = { .reach_at = r->out->size - r->out_start,
		.scanned_before = r->view->scanned_bytes };
	enum err e;

	if (!slice_resume(r, &place, sizeof(place))) {
		kv_reach_put(r->out, &(struct kv_reach){ 0 });
		place.start = run_result_bytes(r);
	}
	if ((e = append_versions(r, s, &place, result)) != ERR_OK && e != ERR_NOT_FOUND)
		return slice_pause(r, e, bytes_of(&place, sizeof(place)));
	result->more = e == ERR_OK;
	result->hides_authors = r->permit.hides_authors;
	if (result->more && place.passed > 0)
		kv_stamp_put(r->out, &(struct kv_stamp){ .revision = place.listed });
	buf_clear(reach);
	reach_put(r->kv, !result->more, reach);
	memcpy(r->out->data + r->out_start + place.reach_at, reach->data, reach->size);
	return ERR_OK;
}

/* A restore has skipped the revisions below kv->meta.moved, and the old cluster may have changed the key in them. */
static bool has_held_since(const struct kv *kv, const struct record *record, uint64_t revision)
{
	return record->modify == revision || (record->modify < revision && revision >= kv->meta.moved);
}

enum err versions_aim_below_floor(struct run *r, const struct kv_step *s)
{
	struct record record;
	struct bytes row;
	enum err e;

	view_past(r->view, kv_floor(r->kv));
	/* An absent key may have been deleted just before the floor. */
	if ((e = view_get(r->view, TABLE_KEYS, s->key, &row)) == ERR_NOT_FOUND)
		return ERR_COMPACTED;
	if (e != ERR_OK || (e = record_get(row, &record)) != ERR_OK)
		return e;
	return has_held_since(r->kv, &record, s->revision) ? ERR_OK : ERR_COMPACTED;
}

/* --- the times of revisions --- */

enum err step_revision(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct kv_stamp stamp = { .revision = s->number != 0 ? s->number : r->revision };

	if (s->kind == STEP_FIND_REVISION)
		stamp.revision = window_revision_at(r->kv->window, s->number);
	if (stamp.revision > r->revision)
		return ERR_FUTURE;
	stamp.wall_ms = window_wall_ms(r->kv->window, stamp.revision);
	result->count = stamp.revision >= kv_floor(r->kv);
	reach_put(r->kv, result->count == 0 || stamp.wall_ms == 0, r->out);
	if (result->count > 0)
		kv_stamp_put(r->out, &stamp);
	return ERR_OK;
}
