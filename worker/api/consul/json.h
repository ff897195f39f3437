#ifndef WORKER_API_CONSUL_JSON_H
#define WORKER_API_CONSUL_JSON_H

#include "worker/kv/format/format.h"

/* Text as Go writes it, so that answers equal Consul's byte for byte. */

/* Appends a JSON string. A byte that is not UTF-8 becomes U+FFFD. Unlike Go, it escapes all unsafe characters of escape.h. */
void consul_put_string(struct buf *to, struct bytes text);
/* Appends the object of a key. An empty value is null. */
void consul_put_entry(struct buf *to, const struct kv_record *record);
/* Appends compact JSON with four spaces for each level. It may come in pieces that end between two values. *depth begins at 0. */
void consul_put_indented(struct buf *to, struct bytes json, unsigned *depth);
/* The same if `pretty`; otherwise it appends the JSON as it is. */
void consul_put_json(struct buf *to, struct bytes json, bool pretty, unsigned *depth);

/* Appends the text in quotation marks, as Go's %q does. Only its beginning is shown if it is very long. */
void consul_put_quoted(struct buf *to, struct bytes text);
/* Are all characters visible ones or the plain space? A byte that is not UTF-8 counts as visible. */
bool consul_is_printable(struct bytes text);

#endif
