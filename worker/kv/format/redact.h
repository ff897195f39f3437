#ifndef WORKER_KV_FORMAT_REDACT_H
#define WORKER_KV_FORMAT_REDACT_H

#include "worker/kv/format/format.h"

enum redaction {
	REDACT_VALUES, /* each step that loses one is marked as `compacted` */
	REDACT_AUTHORS,
};

/* Appends the encoded kv_result of a write without the values or the authors of its records, also in nested transactions.
 * False: it has none, so the copy is equal to it. */
bool redact_result(struct bytes result, enum redaction what, struct buf *out);

#endif
