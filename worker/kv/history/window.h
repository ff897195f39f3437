#ifndef WORKER_KV_HISTORY_WINDOW_H
#define WORKER_KV_HISTORY_WINDOW_H

#include "worker/kv/table/range.h"
#include "worker/kv/history/window_format.h"

/*
 * The recent past of the keys: the changes of the revisions after `base`, up to `newest`, without a gap. With
 * the present state they give the keys as of any revision from `base` on. Each node has a window of its own, which may
 * become shorter at any time. Nothing that a write does may depend on it.
 *
 * The window is an undo log (docs/decisions/0029). A change has only the record that it replaced. The newer
 * revisions lie in memory (recent.h). The older ones lie in the segments of the *archive* (archive.h), if the caller writes any.
 * A read that finds a segment damaged raises `base` beyond it, and fails with ERR_COMPACTED. One that cannot open a sound segment
 * fails likewise, but drops nothing: see window_failed_reads().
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
	uint64_t changes; /* may include those of a page of the archive before `base` */
	uint64_t bytes; /* of memory */
	uint64_t recent_base, recent_changes; /* of the part in memory */
	uint64_t archive_bytes; /* of its files */
	uint64_t first_segment_last; /* the last revision of the oldest segment; 0: there is none */
};

/* Makes an empty window at this revision, with a limit of 0 bytes. */
struct window *window_new(uint64_t revision);
/* Accepts NULL. */
void window_free(struct window *w);
struct window_extent window_extent(const struct window *w);

/* --- growing and shrinking --- */

/* Sets the most bytes to keep. Beyond it, the oldest revisions are dropped. */
void window_set_limit(struct window *w, uint64_t bytes);
uint64_t window_limit(const struct window *w);
/* Adds the next revision: the changes of keys and locks. There must be one. `wall_ms` may be 0. The rows of deleted
 * ranges are read from `t`, whose errors it returns. If it keeps those, the changes get its shared revision (revision_draft.h). */
enum err window_record(
    struct window *w, uint64_t time_ms, uint64_t wall_ms, struct kv_changes *changes, struct table *t);
/* Adds a revision that window_at() once returned. Copies. False: it is malformed, or not the next one. */
bool window_append(struct window *w, const struct window_revision *revision);
/* Drops everything, and continues after this revision. */
void window_reset(struct window *w, uint64_t revision);
/* The same, if the time of day of that revision is known. */
void window_reset_timed(struct window *w, uint64_t revision, uint64_t wall_ms);
/* Drops the revisions below this one. */
void window_drop_below(struct window *w, uint64_t revision);
/* The same, up to `newest`, and makes it the oldest revision that can be read. Its own changes stay for watches if they can, but
 * without the values that they have replaced: its stubs must not be loaded. */
void window_raise_floor(struct window *w, uint64_t revision);
/* Returns that oldest revision, which is `base` or the next one. */
uint64_t window_floor(const struct window *w);
/* Raises the floor to a revision, which is then *blanked*: the values that it has replaced are zeros in memory and in
 * later drafts. */
void window_purge(struct window *w, uint64_t compacted);
/* Is the oldest revision blanked? */
bool window_begins_blanked(const struct window *w);
/* Raises the floor to the last revision that was made before this log time. A node must store that floor: see floor.h. */
void window_drop_older(struct window *w, uint64_t time_ms);

/* --- archiving: the window drafts a segment, the caller writes it (segment.h), and the window adopts it --- */

struct segment;
struct segment_draft;

/* Some bytes of a segment's file. */
struct page_span {
	uint64_t base, offset, size;
};

/* Reads the files of segments, which are named by their base. */
struct window_reader {
	/* ERR_DAMAGED: the bytes are lost. After any other error they may be readable later. */
	enum err (*read)(struct window_reader *self, uint64_t base, uint64_t offset, void *to, size_t size);
	/* The window drops the segment with the revisions after `base`, up to `last`, because of damage. */
	void (*report)(struct window_reader *self, uint64_t base, uint64_t last);
	/* Both or neither may be NULL. Like `read`, but ERR_BUSY instead of a wait; the device then begins to read. */
	enum err (*read_cached)(struct window_reader *self, struct page_span page, void *to);
	/* As that of value_files.h. */
	struct value_fetch *(*plan_fetch)(
	    struct window_reader *self, const struct page_span *pages, size_t count);
};

/* Borrows the reader. Call it before the window gets a segment. */
void window_set_reader(struct window *w, struct window_reader *reader);
/* The state has committed all revisions so far. Only those are archived: a replay may give the others different stubs. */
void window_note_commit(struct window *w);
/* Is there more in memory than its share of the limit, and may enough of that be committed? */
bool window_wants_segment(const struct window *w);
/* If so, copies the oldest revisions that are in memory, or shares a large one. False: *out is unchanged. */
bool window_draft_segment(struct window *w, struct segment_draft *out);
/* Does the window still have a use for the segment of its last draft? */
bool window_can_adopt(const struct window *w, const struct segment *s);
/* Takes such a segment, and frees the memory of its revisions. */
void window_adopt(struct window *w, struct segment *s);
/* Returns how many bytes of encoded revisions fill a segment. */
size_t window_segment_bytes(const struct window *w);
/* Prepares a draft without revisions, for those after `base`. */
void window_begin_draft(
    const struct window *w, uint64_t base, uint64_t base_wall_ms, struct segment_draft *out);
/* Can a segment that ends at the base be put in front? Not if the oldest one has lost some of its revisions. */
bool window_can_prepend(const struct window *w);
/* Takes such a segment. */
void window_prepend(struct window *w, struct segment *s);
/* If the oldest segment has revisions up to `base`, or a blanked one, drafts it again. ERR_NOT_FOUND: it has neither.
 * ERR_COMPACTED: it cannot be read. */
enum err window_draft_first_again(struct window *w, struct segment_draft *out);
/* Takes the segment of that draft in place of the oldest one. The window must not have changed since. */
void window_replace_first(struct window *w, struct segment *s);
/* Takes the segments that a start has found, by rising base. Keeps those that lead up to the revisions in memory. */
void window_restore(struct window *w, struct segment *const *segments, size_t count);
/* Appends the base (u64) of each segment that was dropped since the last call. Its file can be removed. */
void window_take_dropped(struct window *w, struct buf *bases);
/* Frees the pages that reads have cached. */
void window_rest(struct window *w);

/* --- reading --- */

/* A revision is after `base`, up to `newest`. Bytes are borrowed until the window changes or is read again. Those of window_at()
 * outlast the reads by key. */

/* Returns the log time of a revision, and the revision itself. If it is lost, they return 0, and no changes. */
uint64_t window_time_ms(const struct window *w, uint64_t revision);
struct window_revision window_at(const struct window *w, uint64_t revision);
/* If window_at() would have to load a large revision, loads a part of it. True: parts are left, so call it again first. */
bool window_load_part(const struct window *w, uint64_t revision);

/* Finds the record that a put has written. `end` is the offset at which the put ends in the changes of its revision.
 * ERR_NOT_FOUND: it is the key's record in the table; or if `revision` is archived, its record as of `recent_base`.
 * ERR_COMPACTED as below. */
enum err window_find_written(
    const struct window *w, uint64_t revision, struct bytes key, size_t end, struct bytes *record);
/* Turns the present record of a key into its record as of `revision`, which is from `base` to `newest`. Empty bytes stand
 * for "absent". Adds the number of changes that it undid to *undos. ERR_COMPACTED: the record
 * does not belong to this history. The state is then corrupt; the comparison of hashes deals with that. Also the errors of
 * record_get(). */
enum err window_rewind(
    const struct window *w, uint64_t revision, struct bytes key, struct bytes *record, uint64_t *undos);
/* Returns the last revision at which a key, given with its present record, was still as at `revision`. If it has changed
 * often, that takes too long to find, and the result is `revision`. That must be `recent_base` or later. */
uint64_t window_unchanged_until(
    const struct window *w, uint64_t revision, struct bytes key, struct bytes record);
/* For a revision before `recent_base`: lowers *until, so that no key of the range has changed after the one up to the other. It
 * looks at one segment, and may settle for `revision`. ERR_COMPACTED. */
enum err window_probe_archive(const struct window *w, uint64_t revision, struct range range, uint64_t *until);
/* Finds the first key of the range that a revision after `recent_base` has deleted. */
bool window_find_lately_deleted(const struct window *w, struct range range, struct bytes *key);
/* Finds the first key of the range, or with `reverse` the last, that existed at `revision` and was deleted since. To bound its
 * work, it may stop earlier, at another deleted key. ERR_NOT_FOUND: there is none. ERR_COMPACTED. */
enum err window_find_deleted(
    const struct window *w, uint64_t revision, struct range range, bool reverse, struct bytes *key);
/* Finds how many more keys the range has now than it had at `revision`. *undos as above. ERR_COMPACTED. */
enum err window_growth(
    const struct window *w, uint64_t revision, struct range range, int64_t *growth, uint64_t *undos);
/* window_growth() in small steps, between which the window may change. It begins with `revision` and zeros. */
struct growth_walk {
	uint64_t revision; /* `growth` has the changes up to here; the walk is over when that is `newest` */
	int64_t growth;
	size_t offset; /* in the changes of the next revision */
	int64_t partial; /* the growth of those before `offset` */
};
/* Passes a segment, or a few hundred changes. The walk must not be over. */
enum err window_walk_growth(
    const struct window *w, struct range range, struct growth_walk *walk, uint64_t *undos);
/* Returns what all reads of the archive have cost so far, as a number of bytes. */
uint64_t window_read_bytes(const struct window *w);
/* Counts the reads of the archive that have failed without damage. If that rises, whatever was read meanwhile may be wrong, and must
 * not be used. */
uint64_t window_failed_reads(const struct window *w);

/* A counter of the estimated nanoseconds that reads of the archive have taken. */
uint64_t window_work(const struct window *w);

/* While the window is impatient, no read waits for a page that is not cached. It notes the page, and goes on or fails as if the page
 * had nothing for it. So whatever was read since the first such miss must not be used. */
void window_set_impatient(struct window *w, bool impatient);
/* Lends the pages (struct page_span) that were missed since window_forget_missed(). */
struct bytes window_missed(const struct window *w);
void window_forget_missed(struct window *w);
/* Returns a way to wait for those pages, which the caller frees. There must be one. */
struct value_fetch *window_plan_fetch(const struct window *w);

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
