#ifndef WORKER_HTTP_WORKER_AUDIT_AUDIT_LINE_H
#define WORKER_HTTP_WORKER_AUDIT_AUDIT_LINE_H

#include "common/ipc/ipc.h"

/* The parts of a line of the audit log (docs/operate/AUDIT.md). Each function appends JSON members, each with a comma before it. */

#define AUDIT_KEY_BYTES_MAX 256
/* Leaves room for the other members in a line that a pipe takes whole. */
#define AUDIT_KEYS_BYTES_MAX 3200

/* What the `operation` of an ipc_request concerns. Never a value. */
void audit_put_keys(struct buf *to, enum request_kind kind, struct bytes operation);
/* An empty name is not known. */
void audit_put_principal(struct buf *to, struct bytes name);
/* Takes a kv_person, or nothing. */
void audit_put_person(struct buf *to, struct bytes encoded);
void audit_put_outcome(struct buf *to, enum request_kind kind, const struct ipc_answer *a);

bool audit_is_refusal(enum err e);

#endif
