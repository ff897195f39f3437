#define _GNU_SOURCE /* memmem */
#include "worker/kv/txn/page.h"

#include <string.h>
#include <sys/param.h>

#include "common/threshold.h"
#include "worker/kv/txn/slice.h"
#include "worker/kv/txn/txn_walk.h"

/* A page of this size gets the memory for its likely rest at once. Each doubling of a buffer would copy it. */
#define LARGE_PAGE_BYTES threshold((size_t)32 * 1024, 64)

/* What a page keeps when it pauses, besides `overdue` and the key or the folder that it has visited last. */
struct page_progress {
	uint64_t skipped;
	size_t start; /* run_result_bytes() when the page began */
	uint64_t scanned_before; /* view->scanned_bytes when the page began */
	bool is_after_folder;
};

/* One page that is being filled. */
struct page {
	struct run *run;
	const struct kv_step *step;
	struct kv_step_result *result;
	enum err e;
	bool reverse;
	uint64_t limit;
	struct page_progress done;
	struct buf listed; /* the folder at which the scan has stopped, to go on beyond it; empty: none */
	struct buf overdue; /* the folder at whose name the page should have ended; empty: none */
};

/* --- folders --- */

/* Returns the folder in which the step sees a key of its prefix, as a part of that key. Empty: there is none. */
static struct bytes folder_of_key(const struct kv_step *s, struct bytes key)
{
	const uint8_t *separator;

	if (s->kind != STEP_LIST_FOLDER || key.size <= s->key.size)
		return (struct bytes){ NULL, 0 };
	separator = memmem(key.data + s->key.size, key.size - s->key.size, s->value.data, s->value.size);
	return bytes_of(key.data, separator == NULL ? 0 : (size_t)(separator - key.data) + s->value.size);
}

static bool names_folder(const struct kv_step *s, struct bytes key)
{
	return key.size > 0 && folder_of_key(s, key).size == key.size;
}

/* Cuts the keys of a folder off the range, with all before them. False: no key can follow. */
static bool pass_folder(struct page *p, struct bytes folder, struct range *rest)
{
	struct buf *room = &p->run->kv->page_start;

	if (!p->reverse) {
		rest->from = range_of(SCOPE_PREFIX, folder, (struct bytes){ NULL, 0 }, room).to;
		return rest->from.size > 0;
	}
	buf_clear(room);
	buf_append(room, folder);
	rest->to = buf_bytes(room);
	return true;
}

/* --- one key --- */

static bool has_scanned_enough(const struct page *p)
{
	const struct run *r = p->run;

	return r->view->scanned_bytes - p->done.scanned_before > r->limits->page_visit_bytes;
}

static bool end_page_at(struct page *p, struct bytes key)
{
	kv_record_put(p->run->out, &(struct kv_record){ .key = key });
	return false;
}

/* Leaves out a key that did not exist at the revision. False: the page ends at this key, so that writes need not wait
 * for a long search. */
static bool skip_key(struct page *p, struct bytes key)
{
	/* A page of the present never ends so. */
	if (p->run->view->stands_in)
		return true;
	if (++p->done.skipped < KV_PAGE_SKIPS_MAX && !has_scanned_enough(p))
		return true;
	if (!names_folder(p->step, key))
		return end_page_at(p, key);
	/* After the name of a folder, the next page would pass over the folder's other keys. */
	buf_clear(&p->overdue);
	buf_append(&p->overdue, key);
	return true;
}

static enum err append_page_record(struct page *p, struct bytes key, struct bytes row)
{
	struct run *r = p->run;
	bool keys_only = (p->step->flags & KV_KEYS_ONLY) != 0;
	enum err e;

	if ((p->step->flags & KV_SIZES) != 0)
		return record_tell_size(key, row, &r->budget.audience, r->out);
	e = !keys_only && overlay_has_room(r->kv->overlay) ? run_load_hot(r, key, &row) : ERR_OK;
	return e != ERR_OK ? e : slice_tell(r, key, row, keys_only);
}

/* Each further record may have a byline like the last. */
static void reserve_rest_of_page(const struct page *p, size_t bytes, size_t byline_bytes)
{
	const size_t record = bytes / p->result->count,
		     room = p->run->limits->page_bytes - MIN(bytes, p->run->limits->page_bytes);
	const size_t left = p->limit - p->result->count;

	buf_reserve_exactly(p->run->out, MIN(record * left, room + record) + (byline_bytes * left));
}

/* Appends the record to see how long the page becomes, and removes it again if the page is too long. The first record
 * of a page always stays, so that a client that continues after the last key makes progress. */
static bool add_to_page(struct page *p, struct bytes key, struct bytes row)
{
	struct bytes folder = folder_of_key(p->step, key);
	struct buf *out = p->run->out;
	const struct audience audience = p->run->budget.audience;
	const size_t before = out->size, had = run_result_bytes(p->run) - p->done.start;
	size_t has = 0;

	if (p->result->count == p->limit)
		return false;
	if (folder.size > 0)
		kv_record_put(out, &(struct kv_record){ .key = folder, .create = KV_FOLDER_CREATE });
	else if ((p->e = append_page_record(p, key, row)) != ERR_OK)
		return false;
	has = run_result_bytes(p->run) - p->done.start;
	if (p->result->count > 0 && (has > p->run->limits->page_bytes || has_scanned_enough(p))) {
		out->size = before;
		p->run->budget.audience = audience;
		placeholders_cut(slice_placeholders(p->run), before);
		return false;
	}
	p->result->count++;
	if (had < LARGE_PAGE_BYTES && has >= LARGE_PAGE_BYTES)
		reserve_rest_of_page(p, has, out->size - before - (has - had));
	buf_append(&p->listed, folder);
	return true;
}

/* False: the page ends. */
static bool visit_page_key(struct page *p, struct bytes key, struct bytes row)
{
	if (p->overdue.size > 0 && !bytes_begins(key, buf_bytes(&p->overdue)))
		return end_page_at(p, buf_bytes(&p->overdue));
	return row.size == 0 ? skip_key(p, key) : add_to_page(p, key, row);
}

/* Locks have no past, so their pages do not pause. */
static bool pause_page(struct page *p, struct bytes key)
{
	if (p->step->kind == STEP_LIST_LOCKS || !slice_is_over(p->run))
		return false;
	p->done.is_after_folder = p->listed.size > 0;
	p->e = slice_pause(p->run, ERR_BUSY, p->done.is_after_folder ? buf_bytes(&p->listed) : key);
	(void)slice_pause(p->run, p->e, buf_bytes(&p->overdue));
	(void)slice_pause(p->run, p->e, bytes_of(&p->done, sizeof(p->done)));
	return true;
}

static bool on_page(void *arg, struct bytes key, struct bytes row)
{
	struct page *p = arg;
	struct run *r = p->run;

	if ((row.size > 0 || !r->view->stands_in) && (p->e = budget_visit(&r->budget, r->kv)) != ERR_OK)
		return false;
	if (visit_page_key(p, key, row))
		return !pause_page(p, key) && p->listed.size == 0;
	p->result->more = 1;
	return false;
}

/* --- the range --- */

/* Each piece of a partial range costs a search, even if it is empty. */
static enum err charge_piece(struct run *r, const struct kv_step_result *result)
{
	return result->partial ? budget_visit(&r->budget, r->kv) : ERR_OK;
}

/* Lists the keys that are both in `rest` and in one range of the caller's grants. A scan ends at the first key of a folder,
 * and the next begins beyond that folder. False: the page is complete. */
static bool list_piece(struct page *p, enum kv_table table, struct range granted, struct range *rest)
{
	struct range piece;
	enum err e;

	while (range_intersect(granted, *rest, &piece)) {
		buf_clear(&p->listed);
		if ((e = charge_piece(p->run, p->result)) != ERR_OK ||
		    (e = view_scan(p->run->view, table, piece, p->reverse, on_page, p)) != ERR_OK)
			p->e = e;
		if (p->e != ERR_OK || p->result->more)
			return false;
		if (p->listed.size == 0)
			break;
		if (!pass_folder(p, buf_bytes(&p->listed), rest))
			return false;
	}
	return true;
}

enum err step_page(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	bool locks = s->kind == STEP_LIST_LOCKS, goes_on = true;
	const enum kv_realm realm = locks ? REALM_LOCKS : REALM_KEYS;
	struct range rest = range_of(step_scope(s), s->key, s->to, &r->kv->range_end);
	const struct coverage c = permit_readable_parts(&r->permit, realm, rest);
	struct page p = {
		.run = r,
		.step = s,
		.result = result,
		.reverse = (s->flags & KV_REVERSE) != 0,
		.limit = run_page_keys(r, s),
		.done = { .start = run_result_bytes(r),
		    .scanned_before = r->view->scanned_bytes,
		    .is_after_folder = names_folder(s, s->after) && bytes_begins(s->after, s->key) },
	};
	struct bytes after = s->after;

	result->partial = !permit_reads_all(&r->permit, realm, rest);
	if (slice_resume(r, &p.done, sizeof(p.done))) {
		buf_append(&p.overdue, slice_resume_bytes(r));
		after = slice_resume_bytes(r);
	}
	if (p.done.is_after_folder)
		goes_on = pass_folder(&p, after, &rest);
	else
		rest = range_after(rest, after, p.reverse, &r->kv->page_start);
	for (size_t i = 0; i < c.count && goes_on; i++)
		goes_on = list_piece(
		    &p, locks ? TABLE_LOCKS : TABLE_KEYS, c.ranges[p.reverse ? c.count - 1 - i : i], &rest);
	buf_free(&p.listed);
	buf_free(&p.overdue);
	return p.e;
}

enum err step_count(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct range all = range_of(step_scope(s), s->key, s->to, &r->kv->range_end), piece;
	const struct coverage c = permit_readable_parts(&r->permit, REALM_KEYS, all);
	bool is_resumed = false;
	size_t i = 0;

	result->partial = !permit_reads_all(&r->permit, REALM_KEYS, all);
	for (is_resumed = slice_resume(r, &i, sizeof(i)); i < c.count; i++, is_resumed = false) {
		uint64_t count = 0;
		enum err e = ERR_OK;

		if (range_intersect(c.ranges[i], all, &piece) &&
		    (is_resumed || (e = charge_piece(r, result)) == ERR_OK))
			e = slice_count(r, piece, &count);
		if (e != ERR_OK)
			return slice_pause(r, e, bytes_of(&i, sizeof(i)));
		result->count += count;
	}
	return ERR_OK;
}
