#ifndef WORKER_KV_FORMAT_REDACT_H
#define WORKER_KV_FORMAT_REDACT_H

#include "worker/kv/kv.h"

/* Appends an encoded kv_result without the values of its records, also in nested transactions. Each step that loses a value gets
 * `compacted`. False: the result has no value, so the copy is equal to it. */
bool redact_result(struct bytes result, struct buf *out);

#endif
