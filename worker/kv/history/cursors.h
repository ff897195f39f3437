#ifndef WORKER_KV_HISTORY_CURSORS_H
#define WORKER_KV_HISTORY_CURSORS_H

#include "worker/kv/kv.h"

/*
 * Where watches were last seen within large revisions. A watch's position counts its own events, so without a cursor each of its
 * pieces would search the revision from the first change. Cursors only save time. Zeroed memory has none.
 */
#define CURSORS_MAX 64

struct cursor {
	uint64_t revision; /* 0: the cursor is free */
	struct blob *keys; /* owned; watches with equal `keys` and `flags` share a cursor */
	uint8_t flags;
	uint32_t part; /* the watch has this many events in the changes before `offset` */
	size_t offset; /* in the revision's changes; always between two of them */
};

struct cursors {
	struct cursor list[CURSORS_MAX];
	size_t next; /* modulo CURSORS_MAX, the cursor to reuse next */
};

/* Returns the furthest cursor that is not beyond the watch's position, or a new one at the beginning of the revision that follows
 * watch->revision. The caller may advance it, until the next call. */
struct cursor *cursors_seek(struct cursors *all, const struct kv_watch *watch);
void cursors_fini(struct cursors *all);

#endif
