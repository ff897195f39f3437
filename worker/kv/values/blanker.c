#include "worker/kv/values/blanker.h"

#include <stdlib.h>
#include <sys/param.h>

#include "worker/kv/values/collector.h"
#include "worker/kv/history/backfill.h"
#include "worker/kv/state.h"

struct blanker {
	struct kv *kv;
	enum blanker_phase phase;
	struct pins *pins; /* NULL: pinning has not begun, or the state has no value files */
	uint64_t pinned; /* the last revision of the window that has its pins */
	uint64_t newest; /* as pinning began; values_release() pins what later revisions replace */
	size_t file; /* the file that is being read, as an index for pins_file() */
	struct value_cursor cursor; /* in that file */
	bool is_due; /* the file has a value to blank */
	bool copies; /* the file is read for the second time, into its copy; implies `is_due` */
	struct buf frames; /* for the copy */
	uint64_t passed, total; /* bytes of the window, and later of the files */
};

void blanker_free(struct blanker *b)
{
	if (b == NULL)
		return;
	b->kv->values.pins = NULL;
	pins_free(b->pins);
	buf_free(&b->cursor.chunk);
	buf_free(&b->frames);
	free(b);
}

enum err blanker_end(struct kv *kv)
{
	struct value_files *files = kv->values.files;

	blanker_free(kv->blanker);
	kv->blanker = NULL;
	return files == NULL ? ERR_OK : files->ops->end_copy(files, 0);
}

/* --- what stays --- */

static void begin_pinning(struct blanker *b, struct blanker_progress *out)
{
	struct kv *kv = b->kv;
	struct values *v = &kv->values;

	out->waits = kv->scan != NULL || kv->mirror != NULL;
	if (out->waits)
		return;
	/* The window does not point to the values of a running backfill yet, so they would get no pins. */
	backfill_cancel(kv);
	if (v->files == NULL || !v->ledger.apart) {
		b->phase = BLANKER_FINISHED;
		return;
	}
	b->pins = v->pins = pins_new(&v->ledger, v->files->value_bytes_least);
	b->newest = window_extent(kv->window).newest;
	b->phase = BLANKER_PINS;
}

/* After a crash, no stub may point to a blank. So the rows are flushed first. If the window's files reach further back than the
 * window, the floor rises too. It rises only then, because a higher floor also limits a backfill. */
static void end_pinning(struct blanker *b, uint64_t files_base, struct blanker_progress *out)
{
	uint64_t base = window_extent(b->kv->window).base;

	if (base > files_base)
		ledger_raise_floor(&b->kv->values.ledger, base);
	b->kv->unwritten = out->needs_flush = true;
	b->passed = 0;
	for (size_t i = 0; i < pins_file_count(b->pins); i++)
		b->total += pins_file(b->pins, i).size;
	b->phase = BLANKER_BLANKS;
}

static void pin_replaced_values(struct pins *pins, struct bytes changes)
{
	struct reader r = reader_of(changes);
	struct window_change c;
	struct stub stub;

	while (r.left > 0 && window_change_get(&r, &c))
		if (c.kind != WINDOW_LOCK && row_is_stub(c.old_record) &&
		    stub_get(c.old_record, &stub) == ERR_OK)
			pins_add(pins, stub.place);
}

/* False: its page of the archive is not cached, and is ordered. The step after that waits, if the cache has lost the page again. */
static bool read_revision_to_pin(struct blanker *b, bool may_wait, struct bytes *changes)
{
	struct window *w = b->kv->window;

	window_forget_missed(w);
	window_set_impatient(w, !may_wait);
	*changes = window_at(w, b->pinned + 1).changes;
	window_set_impatient(w, false);
	if (window_missed(w).size == 0)
		return true;
	prefetch_order_fetch(b->kv->values.prefetch, window_plan_fetch(w));
	return false;
}

static void pin_past_values(
    struct blanker *b, const struct blanker_limits *limits, struct blanker_progress *out)
{
	const struct window *w = b->kv->window;
	const struct prefetch *prefetch = b->kv->values.prefetch;

	for (uint64_t from = b->passed; b->passed < from + limits->bytes;) {
		bool may_wait = prefetch == NULL || (b->passed == from && prefetch_has_order(prefetch));
		struct bytes changes;

		b->pinned = MAX(b->pinned, window_floor(w));
		if (b->pinned >= b->newest) {
			end_pinning(b, limits->files_base, out);
			return;
		}
		if (!read_revision_to_pin(b, may_wait, &changes))
			return;
		b->pinned++;
		/* The archive cannot be read now, but it still has the revision. */
		if (changes.size == 0 && window_extent(w).base < b->pinned) {
			out->trouble = ERR_IO;
			return;
		}
		pin_replaced_values(b->pins, changes);
		b->passed += WINDOW_REVISION_HEAD_BYTES + changes.size;
	}
}

/* --- the files --- */

static enum err on_frame_to_blank(void *arg, const struct value_frame *frame)
{
	struct blanker *b = arg;
	struct stub stub;
	enum err e = frame->key.size == 0 || pins_have(b->pins, frame->place)
			 ? ERR_OK
			 : collector_find_row(b->kv, frame, &stub);
	bool blank = e == ERR_NOT_FOUND;

	b->is_due |= blank;
	if (b->copies)
		value_frame_put(&b->frames, frame, blank);
	return blank ? ERR_OK : e;
}

/* The copy takes the place of the file `replaced`. With 0 it is removed. */
static enum err leave_blanked_file(struct blanker *b, uint64_t replaced)
{
	struct value_files *files = b->kv->values.files;

	b->passed += pins_file(b->pins, b->file++).size;
	b->cursor.offset = 0;
	b->is_due = b->copies = false;
	return files->ops->end_copy(files, replaced);
}

static enum err finish_blanked_file(struct blanker *b, struct blanker_progress *out)
{
	struct value_files *files = b->kv->values.files;
	enum err e;

	if (!b->copies)
		return leave_blanked_file(b, 0);
	if ((out->trouble = files->ops->sync_copy(files)) != ERR_OK)
		return ERR_OK;
	return (e = files->ops->sync(files)) != ERR_OK ? e : leave_blanked_file(b, b->cursor.file);
}

static void begin_blanked_copy(
    struct blanker *b, const struct ledger_file *f, uint64_t room, struct blanker_progress *out)
{
	struct values *v = &b->kv->values;

	if (f->now.size > room) {
		out->trouble = ERR_NO_SPACE;
		return;
	}
	/* The file must not grow while it is copied. */
	if (v->head == f->number)
		v->head = 0;
	b->copies = true;
	b->cursor.offset = 0;
}

static enum err read_blanked_file(struct blanker *b, struct ledger_file *f,
    const struct blanker_limits *limits, struct blanker_progress *out)
{
	struct values *v = &b->kv->values;
	uint64_t from = b->cursor.offset, end = b->copies ? f->now.size : pins_file(b->pins, b->file).size;
	enum err e;

	buf_clear(&b->frames);
	e = value_frames_read(v, &b->cursor, end, limits->bytes, VALUE_WAIT, on_frame_to_blank, b);
	if (b->cursor.stuck) {
		values_mark_damaged(v, f);
		return ERR_OK;
	}
	if (e != ERR_OK || b->cursor.ordered != 0)
		return e;
	if (b->is_due && !b->copies) {
		begin_blanked_copy(b, f, limits->room, out);
		return ERR_OK;
	}
	out->written = b->frames.size;
	if (b->copies)
		out->trouble = v->files->ops->copy(v->files, (uint32_t)from, buf_bytes(&b->frames));
	return out->trouble == ERR_OK && b->cursor.offset == end ? finish_blanked_file(b, out) : ERR_OK;
}

static enum err blank_next_values(
    struct blanker *b, const struct blanker_limits *limits, struct blanker_progress *out)
{
	struct values *v = &b->kv->values;
	struct ledger_file *f;

	if (b->file == pins_file_count(b->pins)) {
		b->phase = BLANKER_FINISHED;
		return ERR_OK;
	}
	b->cursor.file = pins_file(b->pins, b->file).file;
	if ((f = ledger_find(&v->ledger, b->cursor.file)) == NULL)
		return leave_blanked_file(b, 0);
	if (!f->damaged)
		return read_blanked_file(b, f, limits, out);
	/* The frames of a damaged file cannot be followed, so the collector must remove the whole file. */
	if (values_is_retired(v, f))
		window_drop_below(b->kv->window, f->now.replaced + 1);
	out->waits = true;
	return ERR_OK;
}

enum err blanker_step(struct kv *kv, const struct blanker_limits *limits, struct blanker_progress *out)
{
	struct blanker *b = kv->blanker;
	enum err e = ERR_OK;

	if (b == NULL) {
		b = kv->blanker = xcalloc(1, sizeof(*b));
		b->kv = kv;
	}
	*out = (struct blanker_progress){ 0 };
	switch (b->phase) {
	case BLANKER_WAITS:
		begin_pinning(b, out);
		break;
	case BLANKER_PINS:
		pin_past_values(b, limits, out);
		break;
	case BLANKER_BLANKS:
		e = blank_next_values(b, limits, out);
		break;
	case BLANKER_FINISHED:
		break;
	}
	out->phase = b->phase;
	out->total = b->total;
	out->done = b->total == 0 ? b->passed : MIN(b->passed + b->cursor.offset, b->total);
	return e;
}
