#ifndef WORKER_API_CONSUL_READ_H
#define WORKER_API_CONSUL_READ_H

#include "worker/api/call.h"

/* GET /v1/kv: one key, or a list. With `index` it is a read, then a watch from the revision of that read, then a read. */

/* What the parse function leaves in note.variant. It leaves the key or prefix in op->key, and the separator in op->to. A blocking
 * query has its client's credential in note.list. */
enum consul_form { FORM_ENTRY, FORM_RAW, FORM_ENTRIES, FORM_KEYS };

extern const struct call_ops consul_read_call;

/* The route's render function, for the forms of one key. */
void consul_render_key(const struct answer *a, struct response *out);

#endif
