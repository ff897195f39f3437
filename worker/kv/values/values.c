#include "worker/kv/values/values.h"

#include <stdlib.h>

#include "worker/kv/hash.h"
#include "worker/kv/values/value_frame.h"

#define FILES_A_STATE 128
#define FILE_BYTES_MAX ((uint64_t)1 << 30)

/* --- opening --- */

struct suspect_check {
	struct values *values;
	enum err error;
};

static bool on_row_at_start(void *arg, struct bytes key, struct bytes row)
{
	struct suspect_check *c = arg;

	if (values_is_suspect(c->values, row))
		c->error = values_load(c->values, key, &row);
	return c->error == ERR_OK;
}

static enum err check_suspect_values(struct values *v)
{
	struct suspect_check c = { v, ERR_OK };
	enum err e = table_scan(v->table, TABLE_KEYS, (struct bytes){ NULL, 0 }, on_row_at_start, &c);

	return e != ERR_OK ? e : c.error;
}

/* To cut a file or append to it, the kernel must read its last block. If that fails, it would fail after every start. */
static bool has_unreadable_end(struct values *v, const struct ledger_file *f)
{
	struct value_place end = { f->number, (uint32_t)f->now.size - 1, 1 };
	uint8_t byte;

	return v->files->ops->read(v->files, end, VALUE_WAIT, &byte) == ERR_DAMAGED;
}

/* Sets *lost_live if the file is missing or too short, and has live values. */
static enum err cut_to_ledger(struct values *v, struct ledger_file *f, bool *lost_live)
{
	enum err e =
	    v->files->ops->cut(v->files, (struct value_place){ f->number, 0, (uint32_t)f->now.size });

	if (e == ERR_DAMAGED) {
		*lost_live |= f->now.live > 0;
		ledger_raise_floor(&v->ledger, f->now.replaced);
	} else if (f->number != v->head || !has_unreadable_end(v, f)) {
		return e;
	}
	values_mark_damaged(v, f);
	return ERR_OK;
}

static enum err recover_value_files(struct values *v)
{
	const struct ledger *l = &v->ledger;
	uint64_t *kept = xcalloc(l->count + 1, sizeof(*kept));
	bool lost_live = false;
	enum err e = ERR_OK;

	for (size_t i = 0; e == ERR_OK && i < l->count; i++) {
		kept[i] = l->files[i].number;
		e = cut_to_ledger(v, &l->files[i], &lost_live);
	}
	/* Before the sweep: a damaged state stays as it was found. */
	if (e == ERR_OK && lost_live)
		e = check_suspect_values(v);
	if (e == ERR_OK)
		e = v->files->ops->sweep(v->files, kept, l->count);
	free(kept);
	return e;
}

enum err values_open(struct values *v, struct table *t)
{
	enum err e;

	*v = (struct values){ .table = t, .files = table_value_files(t) };
	if ((e = ledger_load(&v->ledger, t)) != ERR_OK || v->files == NULL)
		return e;
	v->head = ledger_find(&v->ledger, v->ledger.head.last) != NULL ? v->ledger.head.last : 0;
	return recover_value_files(v);
}

void values_fini(struct values *v)
{
	ledger_fini(&v->ledger);
	buf_free(&v->row);
	buf_free(&v->loaded);
	buf_free(&v->missed);
	buf_free(&v->damaged_key);
	read_ahead_fini(&v->ahead);
}

void values_keep_apart(struct values *v)
{
	if (v->files != NULL)
		ledger_begin(&v->ledger);
}

uint64_t values_file_bytes(const struct values *v)
{
	uint64_t share = v->ledger.size / FILES_A_STATE;

	if (share > FILE_BYTES_MAX)
		return FILE_BYTES_MAX;
	return share > v->files->file_bytes ? share : v->files->file_bytes;
}

/* --- writing --- */

/* Appends a frame to *file or to a new one, and encodes the stub with its place into v->row. */
static enum err append_value(
    struct values *v, uint64_t *file, struct bytes key, struct stub stub, struct bytes value)
{
	struct ledger_file *f = ledger_find(&v->ledger, *file);
	uint8_t head[VALUE_FRAME_HEAD_BYTES];
	const struct bytes parts[] = { bytes_of(head, sizeof(head)), key, value };
	enum err e = ERR_OK;

	if (f == NULL || f->damaged || f->now.size >= values_file_bytes(v))
		f = ledger_add(&v->ledger);
	*file = f->number;
	value_frame_head(head, key, value);
	for (size_t i = 0; e == ERR_OK && i < countof(parts); i++) {
		e = v->files->ops->append(v->files, f->number, (uint32_t)f->now.size, parts[i]);
		f->now.size += parts[i].size;
		f->now.live += parts[i].size;
		v->ledger.size += parts[i].size;
	}
	f->changed = true;
	stub.place =
	    (struct value_place){ f->number, (uint32_t)(f->now.size - value.size), (uint32_t)value.size };
	buf_clear(&v->row);
	stub_put(&v->row, &stub);
	return e;
}

static struct stub make_unplaced_stub(struct bytes key, struct bytes record, size_t value_size)
{
	return (struct stub){ .place = { .file = STUB_NOWHERE, .size = (uint32_t)value_size },
		.share = hash_share(TABLE_KEYS, key, record),
		.head = bytes_of(record.data, record.size - value_size) };
}

enum err values_store_in(struct values *v, uint64_t *file, struct bytes key, struct bytes *record)
{
	struct record r;
	enum err e;

	/* Only an image can bring a record that no put makes. It stays as it is. */
	if (!v->ledger.apart || v->files == NULL || record->size < v->files->value_bytes_least ||
	    record_get(*record, &r) != ERR_OK || r.value.size < v->files->value_bytes_least ||
	    r.value.size > KV_LARGE_VALUE_BYTES_MAX)
		return ERR_OK;
	e = append_value(v, file, key, make_unplaced_stub(key, *record, r.value.size), r.value);
	*record = buf_bytes(&v->row);
	return e;
}

enum err values_store(struct values *v, struct bytes key, struct bytes *record)
{
	uint64_t before = v->ledger.size;
	enum err e = values_store_in(v, &v->head, key, record);

	v->appended_bytes += v->ledger.size - before;
	return e;
}

static enum err report_value(const struct values *v, struct value_place place, const char *reason)
{
	return v->files == NULL ? ERR_DAMAGED : v->files->ops->report(v->files, place, reason);
}

/* Finds the file of a value that a row of the table points to. */
static enum err find_live_file(
    struct values *v, struct bytes key, struct value_place place, struct ledger_file **out)
{
	struct ledger_file *f = *out = ledger_find(&v->ledger, place.file);

	if (f != NULL && (uint64_t)place.offset + place.size <= f->now.size &&
	    value_frame_bytes(key.size, place.size) <= f->now.live)
		return ERR_OK;
	(void)report_value(v, place, "a row points to a value that is not counted as live");
	return ERR_DAMAGED;
}

static enum err release_value(struct values *v, struct bytes key, struct value_place place, uint64_t revision)
{
	struct ledger_file *f;
	enum err e = find_live_file(v, key, place, &f);

	if (e != ERR_OK)
		return e;
	pins_add(v->pins, place);
	f->now.live -= value_frame_bytes(key.size, place.size);
	if (revision > f->now.replaced)
		f->now.replaced = revision;
	f->changed = true;
	return ERR_OK;
}

enum err values_release(struct values *v, struct bytes key, struct bytes row, uint64_t revision)
{
	struct stub stub;
	enum err e;

	if (!row_is_stub(row))
		return ERR_OK;
	if ((e = stub_get(row, &stub)) != ERR_OK)
		return e;
	return release_value(v, key, stub.place, revision);
}

enum err values_move(struct values *v, struct bytes key, const struct stub *stub, struct bytes value)
{
	enum err e;

	/* Neither the window nor a scan points to a live value, so no revision keeps its old place. */
	if ((e = release_value(v, key, stub->place, 0)) != ERR_OK ||
	    (e = append_value(v, &v->head, key, *stub, value)) != ERR_OK)
		return e;
	return table_put(v->table, TABLE_KEYS, key, buf_bytes(&v->row));
}

enum err values_commit(struct values *v)
{
	enum err e;

	/* A commit is not synced, but it may reach the device at any time. */
	if ((v->files != NULL && (e = v->files->ops->sync(v->files)) != ERR_OK) ||
	    (e = ledger_store(&v->ledger, v->table)) != ERR_OK)
		return e;
	return table_commit(v->table);
}

/* --- reading --- */

static enum err read_value(struct values *v, struct value_place place, uint8_t *to)
{
	enum value_access access = v->impatient || v->prefetch != NULL ? VALUE_IF_CACHED : VALUE_WAIT;
	enum err e = ERR_BUSY;

	/* After a prefetch, most values are there. */
	if (v->prefetch == NULL || !prefetch_has_order(v->prefetch))
		e = read_ahead_value(&v->ahead, v->files, &v->ledger, place, access, to);
	return e == ERR_BUSY && v->prefetch != NULL ? prefetch_read(v, place, VALUE_WAIT, to) : e;
}

static enum err read_checked_value(struct values *v, struct bytes key, const struct stub *stub, uint8_t *to)
{
	enum err e = read_value(v, stub->place, to);

	if (e == ERR_BUSY && v->impatient) {
		memset(to, 0, stub->place.size);
		buf_append(&v->missed, bytes_of(&stub->place, sizeof(stub->place)));
		v->misses++;
		return ERR_OK;
	}
	/* Unlike the frame's CRC, this also finds another value that is sound but lies in this one's place. */
	if (e == ERR_OK &&
	    !hash_equal(hash_share_of_parts(key, stub->head, bytes_of(to, stub->place.size)), stub->share))
		e = report_value(v, stub->place, "a value does not have the hash that its row has");
	if (e == ERR_DAMAGED) {
		v->damaged = stub->place;
		buf_clear(&v->damaged_key);
		buf_append(&v->damaged_key, key);
	}
	return e;
}

enum err values_load(struct values *v, struct bytes key, struct bytes *row)
{
	struct stub stub;
	uint8_t *value;
	enum err e;

	if (!row_is_stub(*row))
		return ERR_OK;
	if ((e = stub_get(*row, &stub)) != ERR_OK)
		return e;
	if (v->files == NULL)
		return ERR_DAMAGED;
	buf_clear(&v->loaded);
	buf_append(&v->loaded, stub.head);
	value = buf_reserve(&v->loaded, stub.place.size);
	v->loaded.size += stub.place.size;
	*row = buf_bytes(&v->loaded);
	return read_checked_value(v, key, &stub, value);
}

enum err values_tell_with_placeholder(struct values *v, struct bytes key, struct bytes row,
    struct placeholders *placeholders, struct audience *to, struct buf *out)
{
	const bool may_leave = placeholders != NULL && placeholders->from != SIZE_MAX;
	const size_t before = out->size, missed = v->missed.size;
	struct stub stub;
	size_t at = 0;
	enum err e = ERR_OK;

	if (!row_is_stub(row))
		return record_tell(key, row, false, to, out);
	if (v->files == NULL || stub_get(row, &stub) != ERR_OK)
		return ERR_DAMAGED;
	if ((e = record_tell_around_value(key, &stub, to, out, &at)) != ERR_OK)
		return e;
	if (may_leave && (before >= placeholders->from || placeholders->bytes > 0) &&
	    placeholders_add(placeholders, v->files, key, &stub, at))
		return ERR_OK;
	if ((e = read_checked_value(v, key, &stub, out->data + at)) != ERR_OK)
		out->size = before;
	/* So the slice need not be repeated. */
	else if (may_leave && v->missed.size > missed &&
		 placeholders_add(placeholders, v->files, key, &stub, at))
		v->missed.size = missed;
	return e;
}

enum err values_tell(
    struct values *v, struct bytes key, struct bytes row, bool key_only, struct audience *to, struct buf *out)
{
	return key_only ? record_tell(key, row, true, to, out)
			: values_tell_with_placeholder(v, key, row, NULL, to, out);
}

enum err values_check(struct values *v, struct bytes key, struct bytes row)
{
	struct ledger_file *f;
	struct stub stub;
	enum err e;

	if (!row_is_stub(row))
		return ERR_OK;
	return (e = stub_get(row, &stub)) != ERR_OK ? e : find_live_file(v, key, stub.place, &f);
}

/* --- damage --- */

void values_mark_damaged(struct values *v, struct ledger_file *f)
{
	f->damaged = true;
	if (v->head == f->number)
		v->head = 0;
}

bool values_is_suspect(const struct values *v, struct bytes row)
{
	const struct ledger_file *f;
	struct stub stub;

	return row_is_stub(row) && stub_get(row, &stub) == ERR_OK &&
	       (f = ledger_find(&v->ledger, stub.place.file)) != NULL && f->damaged;
}

struct ledger_file *values_find_past_damage(struct values *v)
{
	struct ledger_file *f = ledger_find(&v->ledger, v->damaged.file);
	struct stub stub;
	enum err e;

	if (f == NULL)
		return NULL;
	buf_clear(&v->loaded);
	if ((e = table_get(v->table, TABLE_KEYS, buf_bytes(&v->damaged_key), &v->loaded)) != ERR_OK)
		return e == ERR_NOT_FOUND ? f : NULL;
	if (!row_is_stub(buf_bytes(&v->loaded)))
		return f;
	if (stub_get(buf_bytes(&v->loaded), &stub) != ERR_OK)
		return NULL;
	return stub.place.file != v->damaged.file || stub.place.offset != v->damaged.offset ? f : NULL;
}
