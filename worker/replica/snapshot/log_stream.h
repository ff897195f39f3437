#ifndef WORKER_REPLICA_SNAPSHOT_LOG_STREAM_H
#define WORKER_REPLICA_SNAPSHOT_LOG_STREAM_H

#include "worker/replica/base/context.h"

/*
 * Answers READ_LOG (common/ipc/ipc.def) with a reader of the log. A stream ends at the index that was applied when it began, because
 * only there revision and state hash are known. Its client keeps the time, and cancels a request that takes too long.
 */
void log_stream_init(struct replica *r);

void log_stream_ask(struct replica *r, uint32_t client, const struct ipc_read_log *q);
/* Call it before raft runs. An entry beyond the applied index may be one that this node lacks, or one that the cluster never had. */
void log_stream_question(struct replica *r);
void log_stream_read_done(struct replica *r, const struct raft_read_done *done);
/* Call it after raft has run, and before readers_turn(). */
void log_stream_turn(struct replica *r);
/* Does a request name an entry that this node has not applied? */
bool log_stream_is_busy(const struct replica *r);

#endif
