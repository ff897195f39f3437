#include "worker/kv/txn/key_steps.h"

#include <inttypes.h>
#include <sys/param.h>

#include "worker/kv/lease/lifetimes.h"
#include "worker/kv/tombstones.h"
#include "worker/kv/txn/slice.h"
#include "worker/kv/txn/txn_walk.h"

static struct range range_of_step(struct run *r, const struct kv_step *s)
{
	return range_of(step_scope(s), s->key, s->to, &r->kv->range_end);
}

/* A step that scans a range. */
struct walk {
	struct run *run;
	const struct kv_step *step;
	struct kv_step_result *result;
	uint64_t hidden; /* as in the view, at the last key that was visited */
	enum err e;
};

/* --- steps that write --- */

static enum err append_previous(struct run *r, const struct kv_step *s, struct bytes key, struct bytes old)
{
	return (s->flags & KV_PREVIOUS) != 0 && old.size > 0 ? run_tell(r, key, old, false) : ERR_OK;
}

static enum err begin_key_change(struct run *r, const struct kv_step *s, struct bytes *old)
{
	enum err e = changes_begin(r->changes, r->kv->table, TABLE_KEYS, s->key, old);

	/* The changes may keep every old record in memory. */
	r->view->scanned_bytes += row_bytes_without_byline(*old);
	return e != ERR_OK ? e : append_previous(r, s, s->key, *old);
}

static enum err do_put(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct record record = { .create = r->revision };
	struct bytes old;
	enum err e;

	if ((e = begin_key_change(r, s, &old)) != ERR_OK ||
	    (old.size > 0 && (e = record_get(old, &record)) != ERR_OK))
		return e;
	result->created = old.size == 0;
	record.modify = r->revision;
	record.version++;
	record.content_type = s->content_type;
	record.value = s->value;
	record.lock_index = 0;
	record.byline = buf_bytes(&r->changes->byline);
	if ((s->options & KV_KEEP_VALUE) == 0)
		record.flags = s->key_flags;
	if ((s->options & KV_KEEP_LEASE) == 0) {
		record.lease = s->lease;
		record.expires = s->ttl_ms != 0;
	}
	record_put(&r->changes->bytes, &record);
	changes_end(r->changes);
	lifetimes_put(r, s);
	return r->error;
}

static enum err do_sequential_put(struct run *r, struct kv_step s, struct kv_step_result *result)
{
	struct buf key = { 0 };
	enum err e;

	buf_append(&key, s.key);
	buf_printf(&key, "%0*" PRIu64, KV_SEQUENCE_DIGITS, r->revision);
	s.key = buf_bytes(&key);
	e = do_put(r, &s, result);
	buf_free(&key);
	return e;
}

static enum err do_keeping_put(struct run *r, struct kv_step s, struct kv_step_result *result)
{
	struct buf kept = { 0 };
	struct record old;
	enum err e;

	if (!run_read_record(r, TABLE_KEYS, s.key, &old))
		return r->error != ERR_OK ? r->error : ERR_NO_KEY;
	if ((s.options & KV_KEEP_VALUE) == 0)
		return do_put(r, &s, result);
	/* Otherwise a small entry could write any amount. */
	if ((r->kept_bytes += old.value_size) > (size_t)KV_TXN_KEPT_BYTES_MAX)
		return budget_exceed(&r->budget, BOUND_KEPT_BYTES);
	if (!run_read_whole(r, s.key, &old))
		return r->error;
	/* A copy, because the put reuses the memory of this read. */
	wire_put_bytes(&kept, old.content_type);
	buf_append(&kept, old.value);
	s.content_type = bytes_of(kept.data + sizeof(uint32_t), old.content_type.size);
	s.value = bytes_of(s.content_type.data + s.content_type.size, old.value.size);
	e = do_put(r, &s, result);
	buf_free(&kept);
	return e;
}

enum err step_put(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	if ((s->options & (KV_KEEP_VALUE | KV_KEEP_LEASE)) != 0)
		return do_keeping_put(r, *s, result);
	return (s->options & KV_SEQUENTIAL) != 0 ? do_sequential_put(r, *s, result) : do_put(r, s, result);
}

enum err step_delete(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct bytes old;
	enum err e = begin_key_change(r, s, &old);

	if (e == ERR_OK) {
		result->count = old.size > 0;
		changes_end(r->changes);
	}
	return e;
}

static enum err delete_row(struct run *r, const struct kv_step *s, struct bytes key, struct bytes row)
{
	bool large = r->kv->meta.level >= FEATURE_LEVEL_LARGE_DELETES;
	const size_t before = run_result_bytes(r);
	struct record record = { 0 };
	enum err e;

	if ((large && (e = record_get(row, &record)) != ERR_OK) ||
	    (e = budget_delete(&r->budget, r->kv, key, row, &record)) != ERR_OK ||
	    (e = append_previous(r, s, key, row)) != ERR_OK)
		return e;
	budget_exempt_large(&r->budget, r->kv, run_result_bytes(r) - before);
	if (large && (e = budget_check_result(&r->budget, r->kv, r->out->size - r->out_start)) != ERR_OK)
		return e;
	if (large) {
		changes_delete_next(r->changes, key, row, &record);
		if (r->changes->growing.rows > 0)
			tombstones_note_unlisted(r, key);
	} else {
		changes_begin_known(r->changes, TABLE_KEYS, key, row);
		changes_end(r->changes);
	}
	return ERR_OK;
}

static bool on_delete(void *arg, struct bytes key, struct bytes record)
{
	struct walk *w = arg;

	/* The scan goes one key beyond the limit of the step, to tell whether more are left. */
	if (w->step->limit > 0 && w->result->count == w->step->limit) {
		w->result->more = 1;
		return false;
	}
	if (w->hidden != w->run->view->hidden)
		changes_close_range(w->run->changes);
	w->hidden = w->run->view->hidden;
	if ((w->e = delete_row(w->run, w->step, key, record)) != ERR_OK)
		return false;
	w->result->count++;
	return true;
}

enum err step_delete_range(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct walk w = { r, s, result, r->view->hidden, ERR_OK };
	uint64_t scanned_bytes = r->view->scanned_bytes;
	enum err e = view_scan(r->view, TABLE_KEYS, range_of_step(r, s), false, on_delete, &w);

	changes_close_range(r->changes);
	if (r->kv->meta.level >= FEATURE_LEVEL_LARGE_DELETES)
		r->view->scanned_bytes = scanned_bytes;
	return e == ERR_OK ? w.e : e;
}

/* --- steps that read --- */

enum err step_get(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct record decoded;
	struct bytes record;
	enum err e = view_get(r->view, TABLE_KEYS, s->key, &record);

	if (e != ERR_OK)
		return e == ERR_NOT_FOUND ? ERR_OK : e;
	result->count = 1;
	/* Only a read has a revision. The result of a write may become state, so it must not change. */
	result->expires = s->revision != 0 && record_get(record, &decoded) == ERR_OK && decoded.expires;
	return (e = run_load_hot(r, s->key, &record)) != ERR_OK ? e : slice_tell(r, s->key, record, false);
}

enum err step_lookup(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	size_t start = r->out->size;
	enum err e = step_get(r, s, result);
	struct kv_record record;
	struct reader appended;

	if (e != ERR_OK)
		return e;
	appended = reader_of(buf_bytes_from(r->out, start));
	result->last_change =
	    kv_record_get(&appended, &record) ? record.modify : tombstones_of_key(r, s->key);
	result->last_change = MAX(result->last_change, r->kv->meta.moved);
	return r->error;
}
