#ifndef WORKER_REPLICA_STATE_RETENTION_H
#define WORKER_REPLICA_STATE_RETENTION_H

#include "worker/replica/base/context.h"

/* Keeps the window of the state (worker/kv/history/window.h) within its age, its memory and its disk space. */
void retention_init(struct replica *r);
void retention_fini(struct replica *r);
/* Loads the window. Call it when the state is open, before the lanes start. */
enum err retention_open(struct replica *r);

/* For the state lane. Updates the window's metrics. */
void retention_show(struct replica *r);
/* Returns the log time of the oldest revision that may be kept at `now_ms`. */
uint64_t retention_oldest_ms(const struct replica *r, uint64_t now_ms);
/* For the state lane. May the window get segments, if its files may take this much? */
bool retention_may_archive(const struct replica *r, uint64_t disk_bytes);
/* For the state lane. An image has replaced the state, so its past is unknown. Call it before anything is applied. */
enum err retention_restart(struct replica *r);

/* Asks that the window drops the revisions up to a compaction, and that no file keeps a revision which it has dropped. */
void retention_ask_purge(struct replica *r, uint64_t compacted);
/* Has that ended? *error is then its result, and no file has a revision up to *base. */
bool retention_is_purged(const struct replica *r, enum err *error, uint64_t *base);

/* Call it once a turn. */
void retention_turn(struct replica *r);
struct instant retention_deadline(const struct replica *r);

#endif
