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
 * Most revisions are *overwrites*: they replace the record of one key and do nothing else. A window with a backing evicts
 * those from memory (docs/decisions/0040). It keeps only their chains, so it reads the backing once for each record that it
 * returns. If that fails, it drops all that the backing has, and the read fails with ERR_COMPACTED.
 */
struct window;

/* A larger revision empties the window, whatever its limit. */
#define WINDOW_REVISION_BYTES_MAX ((size_t)1024 * 1024 * 1024)

/* Writes wait while window_detach() reads. */
#define WINDOW_RECALL_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* What it costs to look up a record in the backing, besides its size. */
#define WINDOW_LOOKUP_BYTES ((size_t)16 * 1024)

struct window_extent {
	uint64_t base, newest; /* equal if the window is empty */
	uint64_t changes;
	uint64_t bytes; /* what counts for the limit */
	uint64_t evicted_bytes; /* the part of `bytes` that is not in memory */
};

/* Where the backing has the changes of a revision. Only the backing knows what the offset means. */
struct window_spot {
	uint32_t offset, size;
};

enum window_access {
	WINDOW_SCAN, /* the next revision will be read too */
	WINDOW_LOOKUP,
	WINDOW_ACCESSES
};

/* An implementation begins its own struct with this. */
struct window_backing {
	/* Fills in the changes of the revision that has this number and time. They are valid until the next read with the same
	 * access. False: they are lost. */
	bool (*read)(
	    struct window_backing *, struct window_spot, enum window_access, struct window_revision *);
};

/* Makes an empty window at this revision, with a limit of 0 bytes. */
struct window *window_new(uint64_t revision);
/* Accepts NULL. */
void window_free(struct window *w);
struct window_extent window_extent(const struct window *w);

/* --- growing and shrinking --- */

/* Sets the most bytes to keep, evicted or not. Beyond it, the oldest revisions are dropped. */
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

/* --- evicting --- */

/* Borrows a backing. Call window_evict() for each revision that is added from now on, and soon. */
void window_attach(struct window *w, struct window_backing *backing);
/* Tells that the backing has a revision, at this offset. Revisions must come in order. Those that were dropped are ignored. */
void window_evict(struct window *w, uint64_t revision, uint32_t offset);
/* Goes on without a backing. Reads the newest evicted revisions back, up to WINDOW_RECALL_BYTES_MAX, and drops older ones.
 * A revision takes more bytes in memory, so the limit may drop some more. */
void window_detach(struct window *w);

/* --- reading --- */

/* A revision is after `base`, up to `newest`. Bytes are borrowed until the window changes, which a failed read does too. */

/* Returns the cost of all reads of the backing so far, in bytes. It lets the caller bound its work. */
uint64_t window_read_bytes(const struct window *w);
/* Returns the log time of a revision. */
uint64_t window_time_ms(const struct window *w, uint64_t revision);
/* Finds a revision. Its bytes are valid until the next call. ERR_COMPACTED: the backing has failed. */
enum err window_at(struct window *w, uint64_t revision, struct window_revision *out);

/* A record that one of the next two functions finds is valid until the next call of either. */

/* Finds the record that a put has written. `end` is the offset at which the put ends in the changes of its revision.
 * ERR_NOT_FOUND: the record has not been replaced, so it is in the table. ERR_COMPACTED as below. */
enum err window_find_written(
    struct window *w, uint64_t revision, struct bytes key, size_t end, struct bytes *record);
/* Turns the present record of a key into its record as of `revision`, which is from `base` to `newest`. Empty bytes stand
 * for "absent". Adds the number of changes that it undid to *undos. ERR_COMPACTED: the backing has failed, or the record
 * does not belong to this history. The state is then corrupt; the comparison of hashes deals with that. Also the errors of
 * record_get(). */
enum err window_rewind(
    struct window *w, uint64_t revision, struct bytes key, struct bytes *record, uint64_t *undos);
/* Returns the last revision at which a key, given with its present record, was still as at `revision`. If it has changed
 * often, that takes too long to find, and the result is `revision`. */
uint64_t window_unchanged_until(
    const struct window *w, uint64_t revision, struct bytes key, struct bytes record);
/* Finds the first key of the range, or with `reverse` the last, that a revision in the window has deleted. */
bool window_find_deleted(const struct window *w, struct range range, bool reverse, struct bytes *key);
/* Returns how many more keys the range has now than it had at `revision`. *undos as above. */
int64_t window_growth(const struct window *w, uint64_t revision, struct range range, uint64_t *undos);

#endif
