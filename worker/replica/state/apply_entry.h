#ifndef WORKER_REPLICA_STATE_APPLY_ENTRY_H
#define WORKER_REPLICA_STATE_APPLY_ENTRY_H

#include "worker/kv/kv.h"
#include "worker/raft/entry.h"

/* Applies a committed entry to the state. The replica and the offline programs both use it. `changes` is cleared
 * first; an ENTRY_WRITE appends its result to *result. ERR_VERSION (logged): the entry's type is unknown, and it must
 * not be skipped. Other errors are the table's. */
enum err apply_entry(struct kv *kv, const struct entry *e, struct kv_changes *changes, struct buf *result);

#endif
