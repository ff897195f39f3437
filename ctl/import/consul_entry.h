#ifndef CTL_IMPORT_CONSUL_ENTRY_H
#define CTL_IMPORT_CONSUL_ENTRY_H

#include "ctl/client/doc.h"

/* An entry of `consul kv export`, or of Consul's answer to `GET /v1/kv/?recurse`. Its value is in base64. */

/*
 * Adds key, value64 and flags to `put`, as far as the entry has them. The caller checks the first two. `text` is that of the entry.
 * Returns false if the entry is wrong, and appends the cause to *why as entry_read() does.
 */
bool consul_entry_read(json_t *entry, struct bytes text, json_t *put, struct buf *why);

#endif
