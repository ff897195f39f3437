#ifndef WORKER_REPLICA_STATE_ARCHIVER_H
#define WORKER_REPLICA_STATE_ARCHIVER_H

#include "worker/replica/base/context.h"

/*
 * Moves the older revisions of the window from memory to its archive, and removes the files that have left it. A step on the state
 * lane copies the revisions of one segment. The image lane sorts and writes them. The next step names the file, the image lane
 * syncs that name, and a third step gives the segment to the window.
 * It also writes the segments of a backfill. retention.c runs the steps.
 */
struct archiver;

struct archiver *archiver_new(struct replica *r);
/* The lanes must have ended. */
void archiver_free(struct archiver *a);

/* --- on the state lane, or before the lanes start --- */

/* As segment_files_load() and segment_files_clear(), for the replica's window. */
enum err archiver_load(struct archiver *a);
enum err archiver_clear(struct archiver *a);
/* Adopts the last result of the image lane, and prepares its next work. That has a new segment only if `may_grow`. `flushed` is from
 * maintenance_flushed(). Errors are the table's. */
enum err archiver_step(struct archiver *a, bool may_grow, uint64_t flushed);
/* As segment_files_purge(). Call it right after a step that may not grow. */
enum err archiver_purge(struct archiver *a);
/* Notes whether a step would have a segment to write. It is cheap. */
void archiver_look(struct archiver *a);

/* --- on the loop --- */

/* Call it after each step. */
void archiver_submit(struct archiver *a);
/* Is the archiver's work on the image lane? There must be no step meanwhile. */
bool archiver_is_busy(const struct archiver *a);
/* Should the next step come at once? */
bool archiver_is_due(const struct archiver *a);

#endif
