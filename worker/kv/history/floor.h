#ifndef WORKER_KV_HISTORY_FLOOR_H
#define WORKER_KV_HISTORY_FLOOR_H

#include "worker/kv/kv.h"

/*
 * Keeps revisions that have aged out of the window from coming back after a restart. The window's files may still hold them, and
 * their log times do not show how long the cluster was idle.
 * So the state remembers how far the window has aged. Errors are the table's.
 */

/* Drops the revisions that were made before this log time. *has_risen: there were some, so the state needs a commit. */
enum err floor_drop_older(struct kv *kv, uint64_t time_ms, bool *has_risen);
/* Finds the lowest floor that the window may have, after compactions, aging, and the removal of value files. */
enum err floor_find_least(struct kv *kv, uint64_t *revision);
/* Gives that floor to a window that was just loaded. */
enum err floor_restore(struct kv *kv);

#endif
