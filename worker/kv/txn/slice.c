#include "worker/kv/txn/slice.h"

#include <assert.h>
#include <string.h>

#define WORK_OF_UNDO 60

/* --- beginning and end --- */

static uint64_t count_work(const struct run *r)
{
	/* Placeholders are filled on another thread. */
	size_t bytes = r->out->size - (r->slice->placeholders != NULL ? r->slice->placeholders->bytes : 0);

	return r->view->work + (WORK_OF_UNDO * r->view->undos) + window_work(r->kv->window) +
	       (SLICE_WORK_OF_BYTE * bytes);
}

static enum err lose_slice(struct run *r)
{
	r->slice->is_lost = true;
	return ERR_COMPACTED;
}

static bool is_revision_readable(const struct run *r)
{
	return r->revision >= kv_floor(r->kv) && r->revision <= r->kv->meta.revision;
}

enum err slice_begin(struct run *r)
{
	struct slice *s = r->slice;
	const struct bookmark *from = s->from;

	s->unread = from->places.size;
	s->to.index = r->kv->meta.applied_index;
	if (from->revision != 0) {
		s->to.index = from->index;
		r->revision = from->revision;
		r->budget = from->budget;
		r->failed = from->failed;
		r->view->scanned_bytes = from->scanned_bytes;
		r->view->undos = from->undos;
		/* The result has begun in an earlier slice. */
		r->out_start = 0;
	}
	s->to.revision = r->revision;
	s->work_before = count_work(r);
	return !slice_is_behind(r) || is_revision_readable(r) ? ERR_OK : lose_slice(r);
}

static uint64_t work_of_slice(const struct run *r)
{
	uint64_t work = count_work(r);

	/* A step may take back what it has appended. */
	return work > r->slice->work_before ? work - r->slice->work_before : 0;
}

bool slice_end(struct run *r)
{
	struct slice *s = r->slice;

	s->work = work_of_slice(r);
	/* A refusal names the present floor, so it must be of the present state. */
	s->is_lost |= r->error == ERR_COMPACTED && slice_is_behind(r);
	s->to.budget = r->budget;
	s->to.failed = r->failed;
	s->to.scanned_bytes = r->view->scanned_bytes;
	s->to.undos = r->view->undos;
	return r->error == ERR_BUSY || s->is_lost || slice_has_missed(r);
}

/* --- the state of the first slice --- */

bool slice_is_behind(const struct run *r)
{
	return r->slice != NULL && r->revision != r->kv->meta.revision;
}

enum err slice_aim_behind(struct run *r)
{
	if (!is_revision_readable(r))
		return lose_slice(r);
	view_stand_in(r->view, r->revision);
	return ERR_OK;
}

enum err slice_require_present(struct run *r)
{
	return r->slice == NULL || r->slice->to.index == r->kv->meta.applied_index ? ERR_OK : lose_slice(r);
}

/* --- placeholders --- */

struct placeholders *slice_placeholders(const struct run *r)
{
	return r->slice != NULL ? r->slice->placeholders : NULL;
}

enum err slice_tell(struct run *r, struct bytes key, struct bytes row, bool key_only)
{
	return key_only ? record_tell(key, row, true, &r->budget.audience, r->out)
			: values_tell_with_placeholder(
			      &r->kv->values, key, row, slice_placeholders(r), &r->budget.audience, r->out);
}

/* --- pauses --- */

bool slice_has_missed(const struct run *r)
{
	return r->slice != NULL && (r->kv->values.missed.size > 0 || window_missed(r->kv->window).size > 0);
}

bool slice_is_over(const struct run *r)
{
	return r->slice != NULL && work_of_slice(r) >= r->slice->work_most;
}

enum err slice_pause(struct run *r, enum err e, struct bytes place)
{
	if (e == ERR_BUSY && r->slice != NULL) {
		buf_append(&r->slice->to.places, place);
		wire_put_u64(&r->slice->to.places, place.size);
	}
	return e;
}

bool slice_is_resuming(const struct run *r)
{
	return r->slice != NULL && r->slice->unread > 0;
}

struct bytes slice_resume_bytes(struct run *r)
{
	struct slice *s = r->slice;
	size_t size = 0;

	if (!slice_is_resuming(r))
		return (struct bytes){ NULL, 0 };
	size = (size_t)wire_load_u64(s->from->places.data + s->unread - sizeof(uint64_t));
	s->unread -= size + sizeof(uint64_t);
	return bytes_of(s->from->places.data + s->unread, size);
}

bool slice_resume(struct run *r, void *place, size_t size)
{
	struct bytes saved;

	if (!slice_is_resuming(r))
		return false;
	saved = slice_resume_bytes(r);
	assert(saved.size == size);
	memcpy(place, saved.data, size);
	return true;
}

/* --- the window and the view --- */

enum err slice_read_revision(struct run *r, uint64_t revision, struct window_revision *out)
{
	const struct window *window = r->kv->window;
	bool may_pause = r->slice != NULL && r->slice->work_most < UINT64_MAX / 2;
	uint64_t loaded = window_read_bytes(window);

	while (may_pause && window_load_part(window, revision))
		if (slice_is_over(r) || slice_has_missed(r))
			return ERR_BUSY;
	*out = window_at(window, revision);
	loaded = window_read_bytes(window) - loaded;
	/* Two reads compete for the buffer of large revisions. This one must make use of what it has loaded. */
	if (may_pause && loaded > r->slice->work_most)
		r->slice->work_most += 2 * loaded;
	return out->changes.size > 0 ? ERR_OK : ERR_COMPACTED;
}

struct sliced_scan {
	struct run *run;
	bool (*visit)(void *arg, struct bytes key, struct bytes record);
	void *arg;
	bool has_paused;
};

static bool on_sliced_record(void *arg, struct bytes key, struct bytes record)
{
	struct sliced_scan *s = arg;

	/* A scan of the present would not have met the key. */
	if ((record.size > 0 || !s->run->view->stands_in) && !s->visit(s->arg, key, record))
		return false;
	s->has_paused = slice_is_over(s->run);
	if (s->has_paused)
		(void)slice_pause(s->run, ERR_BUSY, key);
	return !s->has_paused;
}

enum err slice_scan(struct run *r, struct range range, bool reverse,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	struct sliced_scan s = { .run = r, .visit = visit, .arg = arg };
	struct range rest;
	enum err e = ERR_OK;

	if (r->slice == NULL)
		return view_scan(r->view, TABLE_KEYS, range, reverse, visit, arg);
	rest = range_after(range, slice_resume_bytes(r), reverse, &r->kv->page_start);
	e = view_scan(r->view, TABLE_KEYS, rest, reverse, on_sliced_record, &s);
	return e == ERR_OK && s.has_paused ? ERR_BUSY : e;
}

/* The walk catches up with the writes between the slices, and the table is counted when it has. */
enum err slice_count(struct run *r, struct range range, uint64_t *count)
{
	struct view *v = r->view;
	struct growth_walk walk = { .revision = v->revision };
	enum err e = ERR_OK;

	if (!slice_resume(r, &walk, sizeof(walk)) && (r->slice == NULL || v->revision == 0))
		return view_count(v, TABLE_KEYS, range, count);
	while (e == ERR_OK && walk.revision < r->kv->meta.revision) {
		e = view_walk_growth(v, range, &walk);
		if (e == ERR_OK && walk.revision < r->kv->meta.revision && slice_is_over(r))
			return slice_pause(r, ERR_BUSY, bytes_of(&walk, sizeof(walk)));
	}
	if (e == ERR_OK && (e = table_count(v->table, TABLE_KEYS, range.from, range.to, count)) == ERR_OK)
		*count -= (uint64_t)walk.growth;
	return e;
}
