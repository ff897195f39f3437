#include "worker/kv/lease/rows.h"

#include <byteswap.h>

/* Returns how many bytes of the key all siblings share. */
static size_t put_row_key(struct buf *b, struct row row)
{
	buf_clear(b);
	wire_put_u8(b, (uint8_t)row.kind);
	if (row.kind == ROW_WAITER)
		wire_put_bytes(b, row.name);
	wire_put_u64(b, bswap_64(row.number));
	if (row.kind == ROW_WAITER)
		return b->size - sizeof(row.number);
	buf_append(b, row.name);
	return row.kind == ROW_ATTACHED || row.kind == ROW_CLAIM ? 1 + sizeof(row.number) : 1;
}

void row_put_key(struct buf *b, struct row row)
{
	put_row_key(b, row);
}

struct row row_of_key(struct bytes key)
{
	struct reader r = reader_of(key);
	struct row row = { .kind = (enum row_kind)wire_get_u8(&r) };

	if (row.kind == ROW_WAITER)
		row.name = wire_get_bytes(&r);
	row.number = bswap_64(wire_get_u64(&r));
	if (row.kind != ROW_WAITER)
		row.name = wire_get_raw(&r, r.left);
	return row;
}

static struct bytes key_of_row(struct run *r, struct row row)
{
	put_row_key(&r->kv->row_key, row);
	return buf_bytes(&r->kv->row_key);
}

bool row_read(struct run *r, struct row row, struct bytes *record)
{
	return run_read(r, TABLE_LEASES, key_of_row(r, row), record);
}

void row_write(struct run *r, struct row row, struct bytes record)
{
	run_write(r, TABLE_LEASES, key_of_row(r, row), record);
}

void row_delete(struct run *r, struct row row)
{
	run_delete(r, TABLE_LEASES, key_of_row(r, row));
}

uint64_t row_read_number(struct run *r, struct row row)
{
	struct number_record number;
	struct bytes encoded;

	return row_read(r, row, &encoded) && run_ok(r, number_record_get(encoded, &number)) ? number.value
											    : 0;
}

void row_write_number(struct run *r, struct row row, uint64_t number)
{
	buf_clear(&r->kv->scratch);
	number_record_put(&r->kv->scratch, &(struct number_record){ number });
	row_write(r, row, buf_bytes(&r->kv->scratch));
}

void row_set_deadline(struct run *r, struct row row, uint64_t time_ms)
{
	uint64_t before_ms = row_read_number(r, row);
	struct buf key = { 0 };

	if (before_ms == time_ms)
		return;
	put_row_key(&key, row);
	if (before_ms != 0)
		row_delete(r, (struct row){ ROW_DUE, before_ms, buf_bytes(&key) });
	if (time_ms == 0) {
		row_delete(r, row);
	} else {
		row_write_number(r, row, time_ms);
		row_write_number(r, (struct row){ ROW_DUE, time_ms, buf_bytes(&key) }, 0);
	}
	buf_free(&key);
}

static struct range siblings_from(struct kv *kv, struct row row)
{
	size_t shared = put_row_key(&kv->row_key, row);
	struct range range = range_of(
	    SCOPE_PREFIX, bytes_of(kv->row_key.data, shared), (struct bytes){ NULL, 0 }, &kv->range_end);

	range.from = buf_bytes(&kv->row_key);
	return range;
}

uint64_t rows_count(struct run *r, struct row from)
{
	uint64_t count = 0;

	if (r->error == ERR_OK)
		run_ok(r, view_count(r->view, TABLE_LEASES, siblings_from(r->kv, from), &count));
	return count;
}

struct row_scan {
	struct row_list list;
	size_t room;
};

static bool on_row(void *arg, struct bytes key, struct bytes record)
{
	struct row_scan *s = arg;

	(void)record;
	if ((s->list.more = s->room == 0))
		return false;
	s->room--;
	wire_put_bytes(&s->list.keys, key);
	return true;
}

struct row_list rows_list(struct run *r, struct row after, size_t limit)
{
	struct range range = siblings_from(r->kv, after);
	struct row_scan s = { .room = limit };

	range = range_after(range, range.from, false, &r->kv->page_start);
	if (r->error == ERR_OK)
		run_ok(r, view_scan(r->view, TABLE_LEASES, range, false, on_row, &s));
	return s.list;
}

bool rows_next(struct row_list *list, struct row *out)
{
	struct reader r;

	if (list->at == list->keys.size)
		return false;
	r = reader_of(buf_bytes_from(&list->keys, list->at));
	*out = row_of_key(wire_get_bytes(&r));
	list->at = list->keys.size - r.left;
	return true;
}

bool rows_remain(const struct row_list *list)
{
	return list->more || list->at < list->keys.size;
}

uint64_t rows_next_number(struct run *r, struct row after)
{
	struct row_list list = rows_list(r, after, 1);
	struct row first = { 0 };

	rows_next(&list, &first);
	buf_free(&list.keys);
	return first.number;
}
