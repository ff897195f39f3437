#ifndef WORKER_KV_HISTORY_WINDOW_H
#define WORKER_KV_HISTORY_WINDOW_H

#include "worker/kv/range.h"
#include "worker/kv/history/window_format.h"

/*
 * The recent past of the keys: the changes of the revisions after `base`, up to `newest`, without a gap. With
 * the present state they give the keys as of any revision from `base` on. Each node has a window of its own, which may
 * become shorter at any time. Nothing that a write does may depend on it.
 *
 * The window is an undo log (docs/decisions/0029). A change has only the record that it replaced. A record names the
 * revision that wrote it, and that revision has the record before. So the versions of a key form a chain, which begins in
 * the table. A deletion breaks the chain, so deletions are also kept in a tree, by key and revision.
 *
 * Nobody reads a lock as of the past. Its changes are here only for watches, so they have both records and no index.
 *
 * A replaced record is kept as the table had it. So a larger value stays in its value file, and the window has the stub that
 * points there (docs/decisions/0049).
 */
struct window;

/* A larger revision empties the window, whatever its limit. */
#define WINDOW_REVISION_BYTES_MAX ((size_t)1024 * 1024 * 1024)

struct window_extent {
	uint64_t base, newest; /* equal if the window is empty */
	uint64_t changes;
	uint64_t bytes; /* of memory */
};

/* Makes an empty window at this revision, with a limit of 0 bytes. */
struct window *window_new(uint64_t revision);
/* Accepts NULL. */
void window_free(struct window *w);
struct window_extent window_extent(const struct window *w);

/* --- growing and shrinking --- */

/* Sets the most bytes to keep. Beyond it, the oldest revisions are dropped. */
void window_set_limit(struct window *w, uint64_t bytes);
/* Adds the next revision: the changes of keys and locks. There must be one. Copies. */
void window_record(struct window *w, uint64_t time_ms, const struct kv_changes *changes);
/* Adds a revision that window_at() once returned. Copies. False: it is malformed, or not the next one. */
bool window_append(struct window *w, const struct window_revision *revision);
/* Drops everything, and continues after this revision. */
void window_reset(struct window *w, uint64_t revision);
/* Drops the revisions below this one. */
void window_drop_below(struct window *w, uint64_t revision);
/* Drops the revisions that were made before this log time. */
void window_drop_older(struct window *w, uint64_t time_ms);

/* --- reading --- */

/* A revision is after `base`, up to `newest`. Bytes are borrowed until the window changes. */

/* Returns the log time of a revision. */
uint64_t window_time_ms(const struct window *w, uint64_t revision);
struct window_revision window_at(const struct window *w, uint64_t revision);

/* Finds the record that a put has written. `end` is the offset at which the put ends in the changes of its revision.
 * ERR_NOT_FOUND: the record has not been replaced, so it is in the table. ERR_COMPACTED as below. */
enum err window_find_written(
    const struct window *w, uint64_t revision, struct bytes key, size_t end, struct bytes *record);
/* Turns the present record of a key into its record as of `revision`, which is from `base` to `newest`. Empty bytes stand
 * for "absent". Adds the number of changes that it undid to *undos. ERR_COMPACTED: the record
 * does not belong to this history. The state is then corrupt; the comparison of hashes deals with that. Also the errors of
 * record_get(). */
enum err window_rewind(
    const struct window *w, uint64_t revision, struct bytes key, struct bytes *record, uint64_t *undos);
/* Returns the last revision at which a key, given with its present record, was still as at `revision`. If it has changed
 * often, that takes too long to find, and the result is `revision`. */
uint64_t window_unchanged_until(
    const struct window *w, uint64_t revision, struct bytes key, struct bytes record);
/* Finds the first key of the range, or with `reverse` the last, that a revision in the window has deleted. */
bool window_find_deleted(const struct window *w, struct range range, bool reverse, struct bytes *key);
/* Returns how many more keys the range has now than it had at `revision`. *undos as above. */
int64_t window_growth(const struct window *w, uint64_t revision, struct range range, uint64_t *undos);

#endif
