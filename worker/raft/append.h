#ifndef WORKER_RAFT_APPEND_H
#define WORKER_RAFT_APPEND_H

#include "worker/raft/core.h"

/* Adds entries to the log, removes them and commits them, and keeps the list of configurations in step. */

void add_entry(struct raft *r, const struct entry *e);
/* Adds an empty entry to the leader's log, whatever its limits say. */
void add_noop(struct raft *r, uint64_t time_ms);
/* Removes this entry and all later ones. */
void truncate_log(struct raft *r, uint64_t index);
/* Marks everything up to `index` as committed. A lower index than before changes nothing. */
void advance_commit(struct raft *r, uint64_t index);

#endif
