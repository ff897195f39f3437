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
/* Adds the next revision: the changes of keys and locks. There must be one. Copies. `wall_ms` may be 0. */
void window_record(struct window *w, uint64_t time_ms, uint64_t wall_ms, const struct kv_changes *changes);
/* Adds a revision that window_at() once returned. Copies. False: it is malformed, or not the next one. */
bool window_append(struct window *w, const struct window_revision *revision);
/* Drops everything, and continues after this revision. */
void window_reset(struct window *w, uint64_t revision);
/* The same, if the time of day of that revision is known. */
void window_reset_timed(struct window *w, uint64_t revision, uint64_t wall_ms);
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

/* --- the versions of a key --- */

struct window_version {
	uint64_t revision; /* that made it; may be `base` or older */
	struct bytes record; /* empty: a deletion. Borrowed until the window is read again */
};

/* Finds the version that a key had at a revision from `base` to `newest`. `record` is its present one. ERR_NOT_FOUND: the key was
 * absent, and the window has no deletion of it. The rest is as in window_rewind(). */
enum err window_version_at(const struct window *w, uint64_t revision, struct bytes key, struct bytes record,
    struct window_version *out, uint64_t *undos);
/* Replaces a version by the one before it. ERR_NOT_FOUND: the window knows none. ERR_COMPACTED as in window_rewind(). */
enum err window_version_before(const struct window *w, struct bytes key, struct window_version *v);

/* --- times of day, in milliseconds of Unix time (docs/decisions/0056) --- */

/* If the leader's clock is set back by up to this much, time stands still. After a longer step, earlier times are unknown. */
#define WINDOW_CLOCK_SLACK_MS 5000

/* Returns the oldest revision whose time is known, at least `base`. All later ones have one too. `newest` + 1: there is none. */
uint64_t window_timed_from(const struct window *w);
/* Returns when a revision was made. Times never decrease. 0: unknown, as for any revision outside the window. */
uint64_t window_wall_ms(const struct window *w, uint64_t revision);
/* Returns the last revision that was made at or before this time. 0: it is before the oldest known time. */
uint64_t window_revision_at(const struct window *w, uint64_t wall_ms);

#endif
