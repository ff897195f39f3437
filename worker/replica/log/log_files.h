#ifndef WORKER_REPLICA_LOG_LOG_FILES_H
#define WORKER_REPLICA_LOG_LOG_FILES_H

#include "worker/replica/base/context.h"

/* The options with which this identity's log is opened. */
struct wal_options log_options(const struct replica *r, const struct identity *identity);
/* Creates the log of a node in the phase IDENTITY_FORMING, with its first entry, and then moves on to
 * IDENTITY_FORMED. Blocks. */
enum err log_make(const struct replica *r, struct identity *identity);
/* Takes the open log of a node that has just got its cluster. */
void log_adopt(struct replica *r, struct wal *wal);
/* Call it after the lanes have ended. */
void log_close(struct replica *r);
/* The size of all files of the log; 0 while the node has none. */
uint64_t log_disk_bytes(const struct replica *r);

#endif
