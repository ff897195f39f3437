#ifndef WORKER_REPLICA_BASE_SLOW_DISK_H
#define WORKER_REPLICA_BASE_SLOW_DISK_H

#include "worker/replica/base/context.h"

/* Limits of time that follow a slow disk. They follow syncs that have returned, so a disk that hangs extends none. */

/* Notes a sync that raft does not time: of the identity at the start, or of the log's clean mark. Pass 0 when the log is next written. */
void slow_disk_note_sync(struct replica *r, struct span took);
/* How much must be added to `limit`, so that a request has time for all the syncs on its way. 0 unless the last of those or
 * the last write to the log took more than half an election timeout. */
struct span slow_disk_extension(const struct replica *r, struct span limit);

#endif
