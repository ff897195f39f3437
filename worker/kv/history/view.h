#ifndef WORKER_KV_HISTORY_VIEW_H
#define WORKER_KV_HISTORY_VIEW_H

#include "worker/kv/changes.h"
#include "worker/kv/history/cursors.h"
#include "worker/kv/history/window.h"
#include "worker/kv/values/values.h"

/* The state as a step sees it: the written records, either with the changes of the entry being applied on top, or with the
 * changes after some revision undone. A record that it shows may be a stub, but its costs are those of the whole record. */
struct view {
	struct table *table;
	struct values *values; /* of the table */
	struct window *window;
	struct kv_changes *changes; /* NULL: none */
	uint64_t revision; /* 0: the present */
	/* That revision stands in for the present. The view then charges only what a view of that present would have charged. */
	bool stands_in;
	uint64_t work; /* a counter of estimated nanoseconds, for slice.h */
	/* What the view has cost; the caller resets these. */
	uint64_t scanned_bytes, undos;
	uint64_t hidden; /* keys that scans have passed, because the changes delete them */
	uint64_t recounted; /* changes that counts have passed; each count passes all of them */
	struct cursors cursors; /* for events_read() */
	struct buf record, extra, room; /* kept to reuse their memory */
};

void view_fini(struct view *v);

/* From now on the view shows the written records with these changes, which are borrowed. NULL: without any. */
void view_present(struct view *v, struct kv_changes *changes);
/* From now on it shows TABLE_KEYS as of a revision that the window covers. Reading may then fail like window_rewind(). */
void view_past(struct view *v, uint64_t revision);
/* The same for a revision that stands in for the present. Other tables show what is written. */
void view_stand_in(struct view *v, uint64_t revision);

/* Borrows the record of a key until the next call or change. ERR_NOT_FOUND, or the table's error. */
enum err view_get(struct view *v, enum kv_table table, struct bytes key, struct bytes *record);

/* Visits the records of a range in key order, or in reverse, until `visit` returns false. Key and record are
 * borrowed for the call. `visit` may change this key, but no other, and must not use the record after that.
 *
 * A view of the past also visits keys that existed only at other times, with an empty record. There may be millions of
 * them, so the caller must be able to stop among them. */
enum err view_scan(struct view *v, enum kv_table table, struct range range, bool reverse,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg);

/* Counts the keys in a range. */
enum err view_count(struct view *v, enum kv_table table, struct range range, uint64_t *count);
/* For a view of the past: one step of window_walk_growth(). */
enum err view_walk_growth(struct view *v, struct range range, struct growth_walk *walk);

#endif
