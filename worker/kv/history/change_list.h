#ifndef WORKER_KV_HISTORY_CHANGE_LIST_H
#define WORKER_KV_HISTORY_CHANGE_LIST_H

#include "worker/kv/txn/run_context.h"

/* Lists the changes of a range of keys, newest revision first (docs/decisions/0062). It reads only the window, and no value. */

/* Is this encoded kv_watch one that STEP_LIST_CHANGES takes? It has one range of keys, and no flag but puts and deletes. */
bool change_list_is_valid(struct bytes encoded);
/* STEP_LIST_CHANGES. ERR_COMPACTED: the page would begin below the floor, or has met a damaged segment. */
enum err step_list_changes(struct run *r, const struct kv_step *s, struct kv_step_result *result);

#endif
