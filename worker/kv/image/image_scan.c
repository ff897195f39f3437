#include <assert.h>
#include <stdlib.h>

#include "common/crc.h"
#include "worker/kv/hash.h"
#include "worker/kv/image/image_frame.h"
#include "worker/kv/image/image_scan.h"
#include "worker/kv/state.h"

#define WIRE_TABLE "worker/kv/image/image.def"
#define WIRE_PREFIX image_frame
#include "common/wire_define.h"

/*
 * The table holds the present state. `aside` holds the old records of keys that have changed since the scan began.
 * Merged in key order, with the old record taking precedence, they are the state as of the image's index. The two
 * tables cannot be scanned side by side, so each pass first reads a batch of old records into memory and then scans the
 * table.
 */

#define RECORD_COST 32 /* what a visit costs, in bytes, in addition to the record's size */

/* An old record begins with a u8 that says whether there was one: a key that did not exist yet must not be in the
 * image. */
enum { WAS_ABSENT = 0, WAS_THERE = 1 };

struct image_scan {
	struct kv *kv;
	struct table *aside;
	struct kv_meta meta;
	uint64_t cluster;
	uint64_t last_value_file; /* when the scan began */
	/* Progress: the scan is done with all lower tables, and with the keys of this table below `from`. */
	enum kv_table table;
	struct buf from;
	uint32_t crc; /* of the last frame */
	uint64_t records, bytes;
	struct kv_hash hash; /* of those records */
	bool head_sent, end_sent, is_held;
	struct buf again; /* image_scan_repeat() */
	struct reader again_left;
	enum err aside_error; /* the scan cannot continue */
	struct buf record;
	struct buf batch; /* the next old records, each as key and record */
};

enum err image_scan_begin(struct image_scan **out, struct kv *kv, struct table *aside, uint64_t cluster)
{
	struct image_scan *s = xcalloc(1, sizeof(*s));

	assert(kv->scan == NULL);
	s->kv = kv;
	s->aside = aside;
	s->meta = kv->meta;
	s->cluster = cluster;
	s->last_value_file = kv->values.ledger.head.last;
	s->table = TABLE_META + 1;
	kv->scan = s;
	*out = s;
	return ERR_OK;
}

uint64_t image_scan_index(const struct image_scan *s)
{
	return s->meta.applied_index;
}

bool image_scan_keeps(const struct image_scan *s, const struct ledger_file *f)
{
	return f->number <= s->last_value_file && f->now.replaced > s->meta.revision;
}

void image_scan_end(struct image_scan *s)
{
	if (s == NULL)
		return;
	s->kv->scan = NULL;
	buf_free(&s->from);
	buf_free(&s->record);
	buf_free(&s->batch);
	buf_free(&s->again);
	free(s);
}

/* --- changes during the scan --- */

static bool has_passed(const struct image_scan *s, const struct kv_change *c)
{
	if (s->is_held && c->table == TABLE_KEYS)
		return false;
	return c->table < s->table ||
	       (c->table == s->table && bytes_compare(c->key, buf_bytes(&s->from)) < 0);
}

/* Appends the old row of a change. A value that the collector has moved to a newer file is copied: otherwise a slow scan could
 * keep any number of files. */
static enum err copy_old_row(struct image_scan *s, const struct kv_change *c)
{
	struct bytes row = c->old_record;
	struct stub stub;
	enum err e = ERR_OK;

	if (c->table == TABLE_KEYS && row_is_stub(row) && (e = stub_get(row, &stub)) == ERR_OK &&
	    stub.place.file > s->last_value_file)
		e = values_load(&s->kv->values, c->key, &row);
	buf_append(&s->record, row);
	return e;
}

/* A damaged value that has been replaced is of no use to the state. It ends only the scan. */
static bool spoil_by_old_value(struct image_scan *s, enum err e)
{
	if (e != ERR_DAMAGED || s->kv->values.damaged.file == 0)
		return false;
	s->aside_error = e;
	return true;
}

/* Only the first old record of a key belongs to the image's index, so later ones are not copied. */
enum err image_scan_put_aside(struct image_scan *s, const struct kv_change *c)
{
	bool was = c->old_record.size > 0;
	enum err e;

	if (s->aside_error != ERR_OK || has_passed(s, c))
		return ERR_OK;
	buf_clear(&s->record);
	s->aside_error = table_get(s->aside, c->table, c->key, &s->record);
	if (s->aside_error != ERR_NOT_FOUND)
		return ERR_OK;
	*buf_extend(&s->record, 1) = was ? WAS_THERE : WAS_ABSENT;
	s->kv->values.damaged.file = 0;
	if ((e = copy_old_row(s, c)) != ERR_OK)
		return spoil_by_old_value(s, e) ? ERR_OK : e;
	s->aside_error = table_put(s->aside, c->table, c->key, buf_bytes(&s->record));
	return ERR_OK;
}

/* --- frames --- */

static size_t begin_image_frame(struct buf *out, enum image_frame_mark mark)
{
	size_t at = out->size;

	buf_extend(out, IMAGE_FRAME_HEAD_BYTES);
	wire_put_u8(out, (uint8_t)mark);
	return at;
}

static void end_image_frame(struct image_scan *s, struct buf *out, size_t at)
{
	size_t size = out->size - at - IMAGE_FRAME_HEAD_BYTES;

	s->crc = crc32c(s->crc, bytes_of(out->data + at + IMAGE_FRAME_HEAD_BYTES, size));
	wire_store_u32(out->data + at, (uint32_t)size);
	wire_store_u32(out->data + at + 4, s->crc);
}

enum image_format image_format_of(unsigned level)
{
	if (level >= FEATURE_LEVEL_REVISIONS)
		return IMAGE_FORMAT_REVISION;
	return level > 0 ? IMAGE_FORMAT_LEVEL : IMAGE_FORMAT_PLAIN;
}

static void put_image_head(struct image_scan *s, struct buf *out)
{
	size_t at = begin_image_frame(out, IMAGE_HEAD);

	image_frame_head_put(out, &(struct image_frame_head){
				      .format = (uint8_t)image_format_of(s->meta.level),
				      .cluster = s->cluster,
				      .term = s->meta.applied_term,
				      .index = s->meta.applied_index,
				      .time_ms = s->meta.time_ms,
				      .tokens = s->meta.tokens,
				      .hash_low = s->meta.hash.low,
				      .hash_high = s->meta.hash.high,
				      .level = (uint16_t)s->meta.level,
				      .revision = s->meta.revision,
				  });
	end_image_frame(s, out, at);
	s->head_sent = true;
}

static void put_end(struct image_scan *s, struct buf *out)
{
	size_t at = begin_image_frame(out, IMAGE_END);

	image_frame_end_put(out, &(struct image_frame_end){ s->records, s->bytes });
	end_image_frame(s, out, at);
	s->end_sent = true;
}

/* --- a pass --- */

/* One scan along a table, into one frame. */
struct pass {
	struct image_scan *s;
	struct buf *out;
	size_t frame_at;
	size_t left; /* bytes that this call may still read */
	struct reader aside; /* the rest of the batch */
	bool aside_cut; /* there are more old records than the batch has */
	bool stopped; /* before the end of the table */
	enum err error; /* of a value; ERR_BUSY: it is ordered */
};

/* Lets the scan continue at this key, or with `behind` at the least key after it. */
static void move_to(struct image_scan *s, struct bytes key, bool behind)
{
	buf_clear(&s->from);
	buf_append(&s->from, key);
	if (behind)
		buf_extend(&s->from, 1);
}

static size_t image_bytes_of(const struct pass *p, struct bytes row)
{
	return p->s->table == TABLE_KEYS ? row_record_bytes(row) : row.size;
}

static void put_image_record(struct pass *p, struct bytes key, struct bytes row)
{
	struct bytes record = row;

	if (p->s->table == TABLE_KEYS && (p->error = values_load(&p->s->kv->values, key, &record)) != ERR_OK)
		return;
	image_frame_record_put(p->out, &(struct image_frame_record){ (uint8_t)p->s->table, key, record });
	hash_add(&p->s->hash, p->s->table, key, row);
	p->s->records++;
	p->s->bytes += key.size + record.size;
}

static bool is_frame_full(const struct pass *p)
{
	return p->out->size - p->frame_at >= IMAGE_FRAME_BYTES;
}

/* Counts a visited record. Returns false if the pass ends here. */
static bool spend(struct pass *p, struct bytes key, size_t size)
{
	size_t cost = key.size + size + RECORD_COST;

	move_to(p->s, key, p->error != ERR_BUSY);
	p->left -= cost < p->left ? cost : p->left;
	p->stopped = p->left == 0 || is_frame_full(p) || p->error != ERR_OK;
	return !p->stopped;
}

static bool gather(void *arg, struct bytes key, struct bytes what)
{
	struct pass *p = arg;

	wire_put_bytes(&p->s->batch, key);
	wire_put_bytes(&p->s->batch, what);
	p->aside_cut = p->s->batch.size >= IMAGE_FRAME_BYTES || p->s->batch.size >= p->left;
	return !p->aside_cut;
}

static bool peek_aside(const struct pass *p, struct bytes *key)
{
	struct reader r = p->aside;

	*key = wire_get_bytes(&r);
	return !r.bad;
}

/* Takes the next old record. If the key did not exist then, nothing goes into the frame. */
static bool take_aside(struct pass *p)
{
	struct bytes key = wire_get_bytes(&p->aside), what = wire_get_bytes(&p->aside);
	struct bytes row = bytes_from(what, 1);

	p->s->kv->values.damaged.file = 0;
	if (what.data[0] == WAS_THERE)
		put_image_record(p, key, row);
	spoil_by_old_value(p->s, p->error);
	return spend(p, key, 1 + image_bytes_of(p, row));
}

/* Takes the old records before `key`, or all of them if it is NULL. */
static bool take_aside_before(struct pass *p, const struct bytes *key)
{
	struct bytes next;

	while (!p->stopped && peek_aside(p, &next) && (key == NULL || bytes_compare(next, *key) < 0))
		take_aside(p);
	/* Stop at the end of the batch. The next old record is not in memory yet, and may come before the next key. */
	if (!p->stopped && p->aside.left == 0 && p->aside_cut)
		p->stopped = true;
	return !p->stopped;
}

static bool on_scan_record(void *arg, struct bytes key, struct bytes record)
{
	struct pass *p = arg;
	struct bytes next;

	if (!take_aside_before(p, &key))
		return false;
	if (peek_aside(p, &next) && bytes_equal(next, key))
		return take_aside(p);
	put_image_record(p, key, record);
	return spend(p, key, image_bytes_of(p, record));
}

static enum err run_pass(struct pass *p)
{
	struct image_scan *s = p->s;
	struct buf from = { 0 };
	enum err e;

	/* A copy, because spend() moves s->from during the scans. */
	buf_append(&from, buf_bytes(&s->from));
	buf_clear(&s->batch);
	p->aside_cut = false;
	if ((e = s->aside_error = table_scan(s->aside, s->table, buf_bytes(&from), gather, p)) == ERR_OK) {
		p->aside = reader_of(buf_bytes(&s->batch));
		e = table_scan(s->kv->table, s->table, buf_bytes(&from), on_scan_record, p);
	}
	buf_free(&from);
	if (e != ERR_OK)
		return e;
	if (!p->stopped)
		take_aside_before(p, NULL);
	if (!p->stopped) {
		s->table++;
		buf_clear(&s->from);
	}
	return p->error;
}

/* Appends one frame of records, from as many tables as needed. Keeps an empty frame only if `wanted`, because each call
 * of image_scan_read() must append one. ERR_BUSY: the frame ends before a value that is ordered. */
static enum err put_records(struct image_scan *s, struct buf *out, size_t *left, bool wanted)
{
	struct pass p = {
		.s = s, .out = out, .frame_at = begin_image_frame(out, IMAGE_RECORD), .left = *left
	};
	uint64_t before = s->records;
	enum err e = ERR_OK;

	while (e == ERR_OK && !p.stopped && s->table <= TABLE_LAST)
		e = run_pass(&p);
	*left = p.left;
	if (e == ERR_BUSY ? s->records == before : e != ERR_OK || (s->records == before && !wanted))
		out->size = p.frame_at;
	else
		end_image_frame(s, out, p.frame_at);
	return e;
}

struct lookahead {
	struct prefetch *prefetch;
	size_t left; /* bytes */
};

static bool on_row_ahead(void *arg, struct bytes key, struct bytes row)
{
	struct lookahead *a = arg;
	size_t cost = key.size + row_record_bytes(row) + RECORD_COST;

	prefetch_order_row(a->prefetch, row);
	a->left -= cost < a->left ? cost : a->left;
	return a->left > 0;
}

static bool on_old_row_ahead(void *arg, struct bytes key, struct bytes what)
{
	return on_row_ahead(arg, key, bytes_from(what, 1));
}

/* Values do not lie in the order of their keys. One at a time, each would wait for the device. */
static enum err order_next_values(struct image_scan *s, size_t bytes)
{
	struct lookahead old = { s->kv->values.prefetch, bytes }, present = old;

	s->aside_error = table_scan(s->aside, TABLE_KEYS, buf_bytes(&s->from), on_old_row_ahead, &old);
	if (s->aside_error != ERR_OK)
		return s->aside_error;
	return table_scan(s->kv->table, TABLE_KEYS, buf_bytes(&s->from), on_row_ahead, &present);
}

/* --- records for the second time --- */

void image_scan_hold(struct image_scan *s)
{
	assert(s->is_held || !s->head_sent);
	s->is_held = true;
}

void image_scan_repeat(struct image_scan *s, struct buf keys)
{
	assert(s->is_held && s->end_sent && s->again.size == 0);
	s->again = keys;
	s->again_left = reader_of(buf_bytes(&s->again));
}

/* Lends the row that a key had at the image's index. A key that the image lacks spoils the scan. */
static enum err find_scanned_row(struct image_scan *s, struct bytes key, struct bytes *row, bool *is_old)
{
	enum err e;

	buf_clear(&s->record);
	e = table_get(s->aside, TABLE_KEYS, key, &s->record);
	*is_old = e != ERR_NOT_FOUND;
	if (!*is_old)
		e = table_get(s->kv->table, TABLE_KEYS, key, &s->record);
	else if (e == ERR_OK && s->record.data[0] == WAS_ABSENT)
		e = ERR_NOT_FOUND;
	if (e == ERR_OK)
		*row = buf_bytes_from(&s->record, *is_old);
	else if (*is_old || e == ERR_NOT_FOUND)
		s->aside_error = e;
	return e;
}

static enum err order_repeated_values(struct image_scan *s, size_t bytes)
{
	struct lookahead ahead = { s->kv->values.prefetch, bytes };
	enum err e = ERR_OK;

	for (struct reader keys = s->again_left; e == ERR_OK && keys.left > 0 && ahead.left > 0;) {
		const struct bytes key = wire_get_bytes(&keys);
		struct bytes row;
		bool is_old;

		if ((e = find_scanned_row(s, key, &row, &is_old)) == ERR_OK)
			on_row_ahead(&ahead, key, row);
	}
	return e;
}

static enum err put_repeated_record(struct image_scan *s, struct buf *out)
{
	struct reader keys = s->again_left;
	struct image_frame_record m = { .table = TABLE_KEYS, .key = wire_get_bytes(&keys) };
	bool is_old;
	enum err e = find_scanned_row(s, m.key, &m.record, &is_old);

	s->kv->values.damaged.file = 0;
	if (e == ERR_OK && (e = values_load(&s->kv->values, m.key, &m.record)) == ERR_OK) {
		image_frame_record_put(out, &m);
		s->again_left = keys;
	}
	if (is_old)
		spoil_by_old_value(s, e);
	return e;
}

static enum err read_repeated(struct image_scan *s, size_t bytes_max, struct buf *out, bool *more)
{
	const size_t at = begin_image_frame(out, IMAGE_RECORD), empty = out->size;
	enum err e = s->aside_error;

	while (e == ERR_OK && s->again_left.left > 0 && out->size - empty < bytes_max)
		e = put_repeated_record(s, out);
	if (out->size == empty)
		out->size = at;
	else
		end_image_frame(s, out, at);
	*more = s->again_left.left > 0;
	return e == ERR_BUSY ? order_repeated_values(s, bytes_max) : e;
}

/* --- reading --- */

enum err image_scan_read(struct image_scan *s, size_t bytes_max, struct buf *out, bool *more)
{
	size_t before = out->size, left = bytes_max;
	enum err e = s->aside_error;

	if (s->again_left.left > 0)
		return read_repeated(s, bytes_max, out, more);
	assert(!s->end_sent);
	if (e == ERR_OK && !s->head_sent)
		put_image_head(s, out);
	do {
		if (e == ERR_OK)
			e = put_records(s, out, &left, out->size == before);
	} while (e == ERR_OK && s->table <= TABLE_LAST && left > 0);
	if (e == ERR_BUSY)
		e = order_next_values(s, bytes_max);
	if (e == ERR_OK && s->table > TABLE_LAST)
		put_end(s, out);
	*more = !s->end_sent;
	return e;
}

bool image_scan_is_spoilt(const struct image_scan *s)
{
	return s->aside_error != ERR_OK;
}

bool image_scan_differs(const struct image_scan *s)
{
	return s->end_sent && !hash_equal(s->hash, s->meta.hash);
}
