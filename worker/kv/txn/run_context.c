#include "worker/kv/txn/run_context.h"

#include <assert.h>

#include "worker/kv/meta.h"

struct run run_begin(struct kv *kv, const struct run_entry *entry, struct buf *result)
{
	view_present(&kv->view, entry->changes);
	read_ahead_forget(&kv->values.ahead);
	kv->view.scanned_bytes = kv->view.undos = kv->view.hidden = kv->view.recounted = 0;
	return (struct run){
		.kv = kv,
		.limits = kv->limits,
		.view = &kv->view,
		.changes = entry->changes,
		.index = entry->index,
		.time_ms = entry->time_ms,
		.caller = entry->caller,
		.permit = entry->permit,
		.slice = entry->slice,
		.revision = entry->changes == NULL ? kv->meta.revision : meta_next_revision(&kv->meta, true),
		.id_seed = entry->id_seed,
		.budget.room = entry->room,
		.budget.audience.hides_authors = entry->permit.hides_authors,
		.out = result,
		.out_start = result == NULL ? 0 : result->size,
	};
}

bool run_admit_caller(
    struct kv *kv, struct kv_caller caller, struct bytes txn, struct permit *permit, struct buf *result)
{
	enum err e = permit_for(kv->principals, caller, &kv->needs, permit);

	if (e != ERR_OK || (e = permit_txn(permit, txn, false)) != ERR_OK)
		permit_put_refusal(permit, e, kv->meta.revision, result);
	return e == ERR_OK;
}

uint64_t kv_floor(const struct kv *kv)
{
	uint64_t floor = window_floor(kv->window);

	return floor > kv->meta.compacted ? floor : kv->meta.compacted;
}

size_t run_page_keys(const struct run *r, const struct kv_step *s)
{
	return s->limit > 0 && s->limit < r->limits->page_keys ? s->limit : r->limits->page_keys;
}

bool run_ok(struct run *r, enum err e)
{
	if (r->error == ERR_OK)
		r->error = e;
	return r->error == ERR_OK;
}

bool run_read(struct run *r, enum kv_table table, struct bytes key, struct bytes *record)
{
	enum err e = r->error != ERR_OK ? r->error : view_get(r->view, table, key, record);

	return e != ERR_NOT_FOUND && run_ok(r, e);
}

bool run_read_record(struct run *r, enum kv_table table, struct bytes key, struct record *out)
{
	struct bytes encoded = { NULL, 0 };

	*out = (struct record){ 0 };
	return run_read(r, table, key, &encoded) && run_ok(r, record_get(encoded, out));
}

bool run_read_whole(struct run *r, struct bytes key, struct record *out)
{
	struct bytes row = { NULL, 0 };

	*out = (struct record){ 0 };
	return run_read(r, TABLE_KEYS, key, &row) && run_ok(r, values_load(&r->kv->values, key, &row)) &&
	       run_ok(r, record_get(row, out));
}

enum err run_load_hot(struct run *r, struct bytes key, struct bytes *row)
{
	struct kv *kv = r->kv;
	struct bytes stub = *row;
	size_t missed = kv->values.missed.size;
	enum err e;

	if (!row_is_stub(stub) || row_record_bytes(stub) > OVERLAY_NOTE_BYTES_MAX ||
	    overlay_find_note(kv->overlay, key, stub, row))
		return ERR_OK;
	if ((e = values_load(&kv->values, key, row)) == ERR_OK && kv->values.missed.size == missed)
		overlay_offer_note(kv->overlay, key, stub, *row);
	return e;
}

enum err run_tell(struct run *r, struct bytes key, struct bytes row, bool key_only)
{
	return values_tell(&r->kv->values, key, row, key_only, &r->budget.audience, r->out);
}

size_t run_result_bytes(const struct run *r)
{
	return r->out->size - r->out_start - r->budget.audience.byline_bytes;
}

void run_write(struct run *r, enum kv_table table, struct bytes key, struct bytes record)
{
	struct bytes old;

	if (r->error != ERR_OK || !run_ok(r, changes_begin(r->changes, r->kv->table, table, key, &old)))
		return;
	buf_append(&r->changes->bytes, record);
	changes_end(r->changes);
}

void run_delete(struct run *r, enum kv_table table, struct bytes key)
{
	run_write(r, table, key, (struct bytes){ NULL, 0 });
}

void run_write_version(struct run *r, enum kv_table table, struct bytes key, struct record record)
{
	assert(record.value.size >= record.value_size || table != TABLE_KEYS);
	record.modify = r->revision;
	record.version++;
	if (table == TABLE_KEYS)
		record.byline = buf_bytes(&r->changes->byline);
	buf_clear(&r->kv->scratch);
	record_put(&r->kv->scratch, &record);
	run_write(r, table, key, buf_bytes(&r->kv->scratch));
}
