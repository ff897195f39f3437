#ifndef WORKER_KV_HISTORY_EVENTS_H
#define WORKER_KV_HISTORY_EVENTS_H

#include "worker/kv/txn/run_context.h"

/*
 * Turns changes into the events of one watch. They come from the window (events_read()), or from entries that were just
 * applied (feed.h). Both ways go through a piece, so they filter and number the events alike.
 */

/* Is this an encoded kv_watch within its limits? The functions below need a valid one. */
bool watch_is_valid(struct bytes encoded);
/* The feature level that an encoded watch needs. */
unsigned watch_level(struct bytes encoded);
/* Returns 0 if a range is not valid. */
size_t watch_count_ranges(const struct kv_watch *w);

#define PIECE_HEAD_BYTES 16 /* a kv_events without events */

/* A kv_events that is being encoded. */
struct event_piece {
	struct kv_watch watch; /* with the position before the piece */
	struct values *values; /* the caller may set it; NULL: a stub is an error */
	struct placeholders *placeholders; /* the caller may set it, to those of `out` */
	struct audience *audience;
	struct bytes byline; /* the caller sets it to that of the revision, for deletions */
	uint64_t floor; /* the caller may set it; events up to this revision get no previous record */
	struct buf *out;
	size_t start, bytes;
	uint64_t revision; /* of the last wanted change that was offered */
	uint32_t number; /* of that change */
	bool full; /* that change did not fit, and the piece ends before it. The caller may set it too */
};

/* Begins a piece at the end of `out`. It takes events until it has `bytes` or more. Borrows the watch's keys and the audience. */
struct event_piece piece_begin(
    const struct kv_watch *watch, size_t bytes, struct audience *to, struct buf *out);
/* Offer the changes in order until the piece is full. Within a revision, leave out none that the watch wants. True: the
 * change is due, so call piece_add(). */
bool piece_offer(
    struct event_piece *p, uint64_t revision, enum kv_table table, struct bytes key, bool deletes);
/* Returns the errors of values_tell(). After an error the piece is full. */
enum err piece_add(struct event_piece *p, const struct kv_change *change);
/* Ends the piece. Unless it is full, the changes up to this revision were offered. */
void piece_end(struct event_piece *p, uint64_t revision);

/* Appends the next piece of an encoded watch, from the window of a view of the present. The piece also ends after a few
 * thousand changes that the watch does not want, or with its slice. Within a revision it pauses instead. ERR_COMPACTED: the position is
 * below the floor. With WATCH_AT_COMPACTION it may be just below a compaction, and the events of that revision then have no
 * previous records. Other errors are the table's. */
enum err events_read(struct run *r, struct bytes watch, size_t bytes);

#endif
