#include "worker/kv/values/collector.h"

#include <stdlib.h>

#include "worker/kv/image/image_scan.h"
#include "worker/kv/image/mirror.h"
#include "worker/kv/state.h"
#include "worker/kv/values/value_frame.h"

/* Garbage may take this share of the live bytes, and two files more. Under random overwrites, two fifths of the emptiest file
 * are live then. Less garbage would take more moves for each write. */
#define GARBAGE_PERCENT 55
#define SPARE_FILES 2
#define LIVE_PERCENT_MAX 75 /* of a file that is worth emptying */
#define URGENT_LIVE_PERCENT_MAX 98
/* To keep up, the collector must read more than is written: up to this many bytes for each. */
#define READ_A_WRITTEN 3

struct collector {
	/* In the victim, which has no live value before it. Its `file` is 0 if there is no victim, and is never the head. */
	struct value_cursor cursor;
	struct buf next_key; /* if the victim is damaged: no row before this key points into it */
	uint64_t appended_bytes; /* that of struct values, as of the last step */
	/* The number (u64) of each file that has left the ledger, and is not handed out yet. */
	struct buf dropped;
	/* The front of `dropped` that a commit covers; only those files may be removed. */
	size_t committed_bytes;
};

/* One step. */
struct collector_slice {
	struct kv *kv;
	struct collector_progress *progress;
};

void collector_note_commit(struct collector *c)
{
	if (c != NULL)
		c->committed_bytes = c->dropped.size;
}

void collector_free(struct collector *c)
{
	if (c == NULL)
		return;
	buf_free(&c->cursor.chunk);
	buf_free(&c->next_key);
	buf_free(&c->dropped);
	free(c);
}

struct value_usage collector_measure(const struct kv *kv)
{
	const struct values *v = &kv->values;
	struct value_usage u = { .all = v->ledger.size };

	for (size_t i = 0; i < v->ledger.count; i++) {
		const struct ledger_file *f = &v->ledger.files[i];

		u.live += f->now.live;
		u.retired += values_is_retired(v, f) ? f->now.size : 0;
	}
	return u;
}

/* --- emptying files --- */

/* The other half is for the rows that point to the moved values. */
uint64_t collector_room(uint64_t space, uint64_t spent)
{
	return space > spent ? (space - spent) / 2 : 0;
}

static bool has_too_much_garbage(const struct values *v, const struct value_usage *u)
{
	uint64_t garbage = u->all - u->retired - u->live;

	return garbage > u->live / 100 * GARBAGE_PERCENT + SPARE_FILES * values_file_bytes(v);
}

/* Returns 0 if no file is worth emptying. */
static uint64_t choose_victim(const struct values *v, const struct collector_limits *limits)
{
	const struct ledger_file *best = NULL;

	for (size_t i = 0; i < v->ledger.count; i++) {
		const struct ledger_file *f = &v->ledger.files[i];

		if (f->number == v->head || f->now.live == 0 || f->now.live > limits->room ||
		    f->now.live * 100 >
			f->now.size * (limits->urgent ? URGENT_LIVE_PERCENT_MAX : LIVE_PERCENT_MAX))
			continue;
		if (best == NULL || f->now.live * best->now.size < best->now.live * f->now.size)
			best = f;
	}
	return best == NULL ? 0 : best->number;
}

static uint64_t choose_damaged_victim(const struct values *v, const struct collector_limits *limits)
{
	for (size_t i = 0; i < v->ledger.count; i++) {
		const struct ledger_file *f = &v->ledger.files[i];

		if (f->damaged && f->now.live > 0 && f->now.live <= limits->room)
			return f->number;
	}
	return 0;
}

static enum err move_live_value(struct collector_slice *s, struct bytes key, struct bytes row,
    const struct stub *stub, struct bytes value)
{
	enum err e;

	s->progress->changed = true;
	s->kv->row_bytes += ROW_COST + key.size + 2 * row.size;
	s->progress->moved_bytes += value_frame_bytes(key.size, value.size);
	if ((e = values_move(&s->kv->values, key, stub, value)) == ERR_OK && s->kv->mirror != NULL)
		mirror_note(s->kv->mirror,
		    &(struct kv_change){ .table = TABLE_KEYS, .key = key, .old_record = row },
		    buf_bytes(&s->kv->values.row));
	return e;
}

enum err collector_find_row(struct kv *kv, const struct value_frame *frame, struct stub *stub)
{
	struct buf *row = &kv->scratch;
	enum err e;

	buf_clear(row);
	if (frame->key.size == 0 || removals_hide(kv->removals, TABLE_KEYS, frame->key))
		return ERR_NOT_FOUND;
	if ((e = overlay_peek(kv->overlay, frame->key, row)) != ERR_OK)
		return e;
	if (!row_is_stub(buf_bytes(row)))
		return ERR_NOT_FOUND;
	if ((e = stub_get(buf_bytes(row), stub)) != ERR_OK)
		return e;
	if (stub->place.file != frame->place.file || stub->place.offset != frame->place.offset)
		return ERR_NOT_FOUND;
	return ERR_OK;
}

static enum err move_if_live(void *arg, const struct value_frame *frame)
{
	struct collector_slice *s = arg;
	struct stub stub;
	enum err e = collector_find_row(s->kv, frame, &stub);

	if (e != ERR_OK)
		return e == ERR_NOT_FOUND ? ERR_OK : e;
	return move_live_value(s, frame->key, buf_bytes(&s->kv->scratch), &stub, frame->value);
}

/* One scan of the keys, for the rows that point into a damaged file. */
struct salvage_scan {
	uint64_t file;
	size_t left; /* bytes */
	struct buf rows; /* each as key and row */
	struct buf next_key; /* where the scan has stopped; empty: at the end */
};

static bool on_salvaged_row(void *arg, struct bytes key, struct bytes row)
{
	struct salvage_scan *s = arg;
	size_t cost = ROW_COST + key.size + row.size;
	struct stub stub;

	if (s->left == 0) {
		buf_append(&s->next_key, key);
		return false;
	}
	if (row_is_stub(row) && stub_get(row, &stub) == ERR_OK && stub.place.file == s->file) {
		wire_put_bytes(&s->rows, key);
		wire_put_bytes(&s->rows, row);
		cost += stub.place.size;
	}
	s->left -= cost < s->left ? cost : s->left;
	return true;
}

static enum err salvage_row(struct collector_slice *s, struct bytes key, struct bytes row)
{
	struct bytes record = row;
	struct stub stub;
	enum err e;

	if ((e = stub_get(row, &stub)) != ERR_OK || (e = values_load(&s->kv->values, key, &record)) != ERR_OK)
		return e;
	return move_live_value(s, key, row, &stub, bytes_of(record.data + stub.head.size, stub.place.size));
}

/* Stops before a value that is not cached, and orders the rest with it. */
static enum err salvage_rows(struct collector_slice *s, struct salvage_scan *scan)
{
	enum err e = ERR_OK;

	for (struct reader rows = reader_of(buf_bytes(&scan->rows));
	    rows.left > 0 && (e == ERR_OK || e == ERR_BUSY);) {
		struct bytes key = wire_get_bytes(&rows);
		struct bytes row = wire_get_bytes(&rows);

		if (e == ERR_BUSY) {
			prefetch_order_row(s->kv->values.prefetch, row);
		} else if ((e = salvage_row(s, key, row)) == ERR_BUSY) {
			buf_clear(&scan->next_key);
			buf_append(&scan->next_key, key);
		}
	}
	return e == ERR_BUSY ? ERR_OK : e;
}

/* Finds the live values of a damaged file by their rows. Such a file gets no new values, so one pass over the keys empties it. */
static enum err salvage_values(struct collector_slice *s, uint64_t file, size_t bytes)
{
	struct collector *c = s->kv->collector;
	struct values *v = &s->kv->values;
	struct salvage_scan scan = { .file = file, .left = bytes };
	enum err e = table_scan(s->kv->table, TABLE_KEYS, buf_bytes(&c->next_key), on_salvaged_row, &scan);

	if (e == ERR_OK)
		e = salvage_rows(s, &scan);
	buf_free(&scan.rows);
	buf_free(&c->next_key);
	c->next_key = scan.next_key;
	if (e != ERR_OK)
		return e;
	if (ledger_find(&v->ledger, file)->now.live == 0)
		s->progress->salvaged = file;
	else if (c->next_key.size == 0)
		return v->files->ops->report(v->files, (struct value_place){ .file = file },
		    "no row points to values that are counted as live");
	return ERR_OK;
}

/* Returns NULL if there is no victim, or if it has no live values left, or more than there is room for. */
static const struct ledger_file *find_victim(const struct kv *kv, const struct collector_limits *limits)
{
	const struct ledger_file *f = ledger_find(&kv->values.ledger, kv->collector->cursor.file);

	return f != NULL && f->now.live > 0 && f->now.live <= limits->room ? f : NULL;
}

/* Makes sure that the next step has a file to empty. False: it needs none. */
static bool plan_victim(struct kv *kv, const struct collector_limits *limits, const struct value_usage *u)
{
	struct value_cursor *cursor = &kv->collector->cursor;

	if (find_victim(kv, limits) != NULL)
		return true;
	buf_free(&cursor->chunk);
	buf_free(&kv->collector->next_key);
	*cursor = (struct value_cursor){ .file = choose_damaged_victim(&kv->values, limits) };
	if (cursor->file == 0 && (limits->pressed || has_too_much_garbage(&kv->values, u)))
		cursor->file = choose_victim(&kv->values, limits);
	return cursor->file != 0;
}

static enum err empty_victim(
    struct kv *kv, const struct collector_limits *limits, struct collector_progress *out)
{
	struct collector *c = kv->collector;
	struct values *v = &kv->values;
	const struct ledger_file *f = find_victim(kv, limits);
	struct collector_slice s = { kv, out };
	size_t bytes = limits->bytes + READ_A_WRITTEN * (size_t)(v->appended_bytes - c->appended_bytes);
	enum err e;

	/* The size of an ordered read is fixed, so the values that came since then count for the next one. */
	if (f == NULL || f->damaged || c->cursor.ordered == 0)
		c->appended_bytes = v->appended_bytes;
	if (f == NULL)
		return ERR_OK;
	if (f->damaged)
		return salvage_values(&s, f->number, bytes);
	if (c->cursor.offset == f->now.size) {
		(void)v->files->ops->report(v->files, (struct value_place){ .file = f->number },
		    "its frames lack values that are counted as live");
	} else {
		e = value_frames_read(v, &c->cursor, f->now.size, bytes, VALUE_WAIT, move_if_live, &s);
		if (!c->cursor.stuck)
			return e;
	}
	/* Not `f`: the moves may have added a file to the ledger. */
	values_mark_damaged(v, ledger_find(&v->ledger, c->cursor.file));
	return ERR_OK;
}

/* --- dropping files --- */

/* Finds the retired file that the window will pass next. *bytes is the size of all retired files that the window still needs. */
static const struct ledger_file *find_kept_by_window(const struct kv *kv, uint64_t *bytes)
{
	const struct values *v = &kv->values;
	uint64_t base = window_floor(kv->window);
	const struct ledger_file *first = NULL;

	*bytes = 0;
	for (size_t i = 0; i < v->ledger.count; i++) {
		const struct ledger_file *f = &v->ledger.files[i];

		if (!values_is_retired(v, f) || f->now.replaced <= base)
			continue;
		*bytes += f->now.size;
		if (first == NULL || f->now.replaced < first->now.replaced)
			first = f;
	}
	return first;
}

/* The window passes one file after the other, be it a value file or a segment, until the rest fits. */
static void shorten_window(struct kv *kv, uint64_t retired_bytes_max)
{
	for (;;) {
		struct window_extent extent = window_extent(kv->window);
		uint64_t bytes, last = extent.first_segment_last;
		const struct ledger_file *f = find_kept_by_window(kv, &bytes);

		if (f != NULL && (last == 0 || f->now.replaced < last))
			last = f->now.replaced;
		if (bytes + extent.archive_bytes <= retired_bytes_max || last > kv->meta.revision)
			return;
		window_drop_below(kv->window, last + 1);
	}
}

/* The past needs the values that its revisions have replaced, and those that a backfill has fetched for it. Without either it needs no
 * file, whatever the ledger notes. */
static bool is_needed_by_past(const struct kv *kv, const struct ledger_file *f, uint64_t base)
{
	bool has_past = base < kv->meta.revision || kv->backfill != NULL;

	return has_past && f->now.replaced > base;
}

static enum err drop_unneeded_files(struct kv *kv, struct collector_progress *out)
{
	struct values *v = &kv->values;
	uint64_t base = window_floor(kv->window);
	enum err e = ERR_OK;

	for (size_t i = v->ledger.count; e == ERR_OK && i-- > 0;) {
		struct ledger_file *f = &v->ledger.files[i];

		if (!values_is_retired(v, f) || is_needed_by_past(kv, f, base) ||
		    (kv->scan != NULL && image_scan_keeps(kv->scan, f)))
			continue;
		out->changed = true;
		wire_put_u64(&kv->collector->dropped, f->number);
		v->files->ops->forget(v->files, f->number);
		e = ledger_remove(&v->ledger, v->table, f);
	}
	return e;
}

static void hand_out_removable(struct collector *c, struct buf *removable)
{
	buf_append(removable, bytes_of(c->dropped.data, c->committed_bytes));
	buf_consume(&c->dropped, c->committed_bytes);
	c->committed_bytes = 0;
}

enum err collector_step(struct kv *kv, const struct collector_limits *limits, struct buf *removable,
    struct collector_progress *out)
{
	enum err e;

	*out = (struct collector_progress){ 0 };
	if (!kv->values.ledger.apart || kv->values.files == NULL)
		return ERR_OK;
	if (kv->collector == NULL)
		kv->collector = xcalloc(1, sizeof(*kv->collector));
	hand_out_removable(kv->collector, removable);
	if ((e = empty_victim(kv, limits, out)) == ERR_OK) {
		shorten_window(kv, limits->retired_bytes);
		e = drop_unneeded_files(kv, out);
	}
	kv->unwritten |= out->changed;
	out->waits = kv->collector->dropped.size > 0;
	out->usage = collector_measure(kv);
	out->archive_bytes = window_extent(kv->window).archive_bytes;
	out->more = plan_victim(kv, limits, &out->usage);
	return e;
}
