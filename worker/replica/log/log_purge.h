#ifndef WORKER_REPLICA_LOG_LOG_PURGE_H
#define WORKER_REPLICA_LOG_LOG_PURGE_H

#include "worker/replica/base/context.h"
#include "worker/replica/base/purge_report.h"

/* The phase of a purge (purger.h) that drops all entries so far from the raft log. It begins a new segment, compacts the log up to
 * there, and removes the earlier files. */
struct log_purge;

/* Release it with free(), after the lanes have ended. */
struct log_purge *log_purge_new(void);
/* Is its work on a lane? Nothing may begin then. */
bool log_purge_is_busy(const struct log_purge *p);

void log_purge_begin(struct log_purge *p);
/* Call it once a turn, and several times a second. It may be given up at any time. */
struct purge_report log_purge_turn(struct replica *r, struct log_purge *p);
/* Returns the index up to which the phase waits for the holders to release the log; 0: it does not wait for them. */
uint64_t log_purge_awaited(const struct log_purge *p);

#endif
