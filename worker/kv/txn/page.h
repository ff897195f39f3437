#ifndef WORKER_KV_TXN_PAGE_H
#define WORKER_KV_TXN_PAGE_H

#include "worker/kv/txn/run_context.h"

/*
 * The steps that list or count a range, on what the view shows. They leave out what the caller may not read.
 * Errors: ERR_TOO_LARGE, and those of the view.
 */

/* STEP_RANGE and STEP_LIST_FOLDER, and STEP_LIST_LOCKS without the waiters. */
enum err step_page(struct run *r, const struct kv_step *s, struct kv_step_result *result);
enum err step_count(struct run *r, const struct kv_step *s, struct kv_step_result *result);

#endif
