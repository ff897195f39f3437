#ifndef WORKER_REPLICA_LOG_SEGMENTS_H
#define WORKER_REPLICA_LOG_SEGMENTS_H

#include "worker/replica/base/context.h"

/*
 * The chores of the log's segments, on the maintenance lane. The file for the next segment is *filled* ahead, so that appends need
 * not grow it. Segments that the log has dropped are *swept*: their files are removed, or recycled (docs/decisions/0037).
 */
void segments_init(struct replica *r);

/* These entries are durable. Fills the next file if that is due, unless a compaction could free one instead. */
void segments_note_logged(struct replica *r, const struct entries *entries);
/* Is the file for the next segment due, and left to such a compaction? */
bool segments_await_recycling(const struct replica *r);
void segments_want_sweep(struct replica *r);

/* Call it once a turn. */
void segments_turn(struct replica *r);
struct instant segments_deadline(const struct replica *r);

#endif
