#include "worker/kv/history/view.h"

/* For view.work. */
#define WORK_OF_SEARCH 1000 /* in a tree */
#define WORK_OF_NEXT 250 /* record of a scan */
#define WORK_OF_REWIND 200
#define WORK_OF_CHANGE 50

void view_fini(struct view *v)
{
	cursors_fini(&v->cursors);
	buf_free(&v->record);
	buf_free(&v->extra);
	buf_free(&v->room);
}

void view_present(struct view *v, struct kv_changes *changes)
{
	v->changes = changes;
	v->revision = 0;
	v->stands_in = false;
}

void view_past(struct view *v, uint64_t revision)
{
	v->changes = NULL;
	v->revision = revision;
	v->stands_in = false;
}

void view_stand_in(struct view *v, uint64_t revision)
{
	view_past(v, revision);
	v->stands_in = true;
}

/* `read` is window_read_bytes() as of before the look at the window. */
static void charge_window(struct view *v, uint64_t read, uint64_t undos)
{
	if (v->stands_in) {
		v->work += WORK_OF_CHANGE * undos;
		return;
	}
	v->scanned_bytes += window_read_bytes(v->window) - read;
	v->undos += undos;
}

static enum err rewind_record(struct view *v, struct bytes key, struct bytes *record)
{
	const struct bytes present = *record;
	uint64_t read = window_read_bytes(v->window), undos = 0;
	enum err e = window_rewind(v->window, v->revision, key, record, &undos);

	v->work += WORK_OF_REWIND;
	charge_window(v, read, undos);
	if (record->data != present.data)
		v->scanned_bytes += row_bytes_without_byline(*record) -
				    (v->stands_in ? row_bytes_without_byline(present) : 0);
	return e;
}

/* Turns the written record of a key into the one that the view shows. Empty bytes stand for "absent". */
static enum err adjust_record(struct view *v, enum kv_table table, struct bytes key, struct bytes *record)
{
	if (v->revision != 0 && table == TABLE_KEYS)
		return rewind_record(v, key, record);
	if (v->changes != NULL)
		changes_correct_record(v->changes, table, key, record);
	return ERR_OK;
}

static size_t count_row_bytes(enum kv_table table, struct bytes row)
{
	return table == TABLE_KEYS ? row_bytes_without_byline(row) : row_record_bytes(row);
}

enum err view_get(struct view *v, enum kv_table table, struct bytes key, struct bytes *record)
{
	enum err e;

	v->work += WORK_OF_SEARCH;
	buf_clear(&v->record);
	if ((e = table_get(v->table, table, key, &v->record)) != ERR_OK && e != ERR_NOT_FOUND)
		return e;
	*record = buf_bytes(&v->record);
	v->scanned_bytes += count_row_bytes(table, *record);
	if ((e = adjust_record(v, table, key, record)) != ERR_OK)
		return e;
	return record->size == 0 ? ERR_NOT_FOUND : ERR_OK;
}

/* A scan merges the keys of the table with extra keys, which the table may lack: those that the entry has changed, or
 * those that the window has seen deleted. view->extra is the next extra key; empty: there is none. */
struct scan {
	struct view *view;
	enum kv_table table;
	struct range range;
	bool reverse, stopped;
	bool (*visit)(void *arg, struct bytes key, struct bytes record);
	void *arg;
	enum err e;
};

static bool find_deleted_extra(struct scan *s, struct range rest, struct bytes *key)
{
	struct view *v = s->view;
	uint64_t read = window_read_bytes(v->window);
	enum err e = window_find_deleted(v->window, v->revision, rest, s->reverse, key);

	v->work += WORK_OF_SEARCH;
	charge_window(v, read, 0);
	if (e != ERR_OK && e != ERR_NOT_FOUND) {
		s->e = e;
		s->stopped = true;
	}
	return e == ERR_OK;
}

/* Copies the key, because a change by `visit` may move the list of changes. */
static void next_extra(struct scan *s)
{
	struct view *v = s->view;
	struct range rest = range_after(s->range, buf_bytes(&v->extra), s->reverse, &v->room);
	struct bytes key;
	bool found = v->revision != 0 ? find_deleted_extra(s, rest, &key)
				      : v->changes != NULL &&
					    changes_find_in(v->changes, s->table, rest, s->reverse, &key);

	buf_clear(&v->extra);
	if (found)
		buf_append(&v->extra, key);
}

static void visit_key(struct scan *s, struct bytes key, struct bytes record)
{
	struct view *v = s->view;

	v->work += WORK_OF_NEXT + key.size;
	v->scanned_bytes += key.size + count_row_bytes(s->table, record);
	if ((s->e = adjust_record(v, s->table, key, &record)) != ERR_OK)
		s->stopped = true;
	else if (record.size > 0 || v->revision != 0)
		s->stopped = !s->visit(s->arg, key, record);
	else
		v->hidden++;
	if (bytes_equal(key, buf_bytes(&v->extra)))
		next_extra(s);
}

/* Visits the extra keys that come before `key`, or all of them if it is NULL. */
static void visit_extras(struct scan *s, const struct bytes *key)
{
	while (!s->stopped && s->view->extra.size > 0) {
		struct bytes extra = buf_bytes(&s->view->extra);

		if (key != NULL &&
		    (s->reverse ? bytes_compare(*key, extra) : bytes_compare(extra, *key)) >= 0)
			return;
		visit_key(s, extra, (struct bytes){ NULL, 0 });
	}
}

static bool on_view_record(void *arg, struct bytes key, struct bytes record)
{
	struct scan *s = arg;

	/* The scan has begun at the other bound. */
	if (s->reverse ? bytes_compare(key, s->range.from) < 0 : !range_ends_after(s->range, key))
		return false;
	visit_extras(s, &key);
	if (!s->stopped)
		visit_key(s, key, record);
	return !s->stopped;
}

enum err view_scan(struct view *v, enum kv_table table, struct range range, bool reverse,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	struct scan s = {
		.view = v, .table = table, .range = range, .reverse = reverse, .visit = visit, .arg = arg
	};
	enum err e;

	v->work += WORK_OF_SEARCH;
	buf_clear(&v->extra);
	next_extra(&s);
	e = reverse ? table_scan_back(v->table, table, range.to, on_view_record, &s)
		    : table_scan(v->table, table, range.from, on_view_record, &s);
	if (e != ERR_OK)
		return e;
	visit_extras(&s, NULL);
	return s.e;
}

enum err view_count(struct view *v, enum kv_table table, struct range range, uint64_t *count)
{
	enum err e = table_count(v->table, table, range.from, range.to, count);

	v->work += WORK_OF_SEARCH + WORK_OF_SEARCH;
	if (e == ERR_OK && v->revision != 0) {
		uint64_t read = window_read_bytes(v->window);
		int64_t growth = 0;

		e = window_growth(v->window, v->revision, range, &growth, &v->undos);
		v->scanned_bytes += window_read_bytes(v->window) - read;
		*count -= (uint64_t)growth;
	} else if (e == ERR_OK && v->changes != NULL) {
		e = changes_correct_count(v->changes, v->table, table, range, count);
		v->recounted += kv_changes_total(v->changes);
	}
	return e;
}

enum err view_walk_growth(struct view *v, struct range range, struct growth_walk *walk)
{
	uint64_t read = window_read_bytes(v->window), undos = 0;
	enum err e = window_walk_growth(v->window, range, walk, &undos);

	charge_window(v, read, undos);
	return e;
}
