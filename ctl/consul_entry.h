#ifndef CTL_CONSUL_ENTRY_H
#define CTL_CONSUL_ENTRY_H

#include "ctl/doc.h"

/* An entry of `consul kv export`, or of Consul's answer to `GET /v1/kv/?recurse`. Its value is in base64. */

/*
 * Returns the entry as a put of /v1/txn, with key, value64 and flags; the caller owns it. Returns NULL if the entry is wrong, and
 * appends the cause to *why. `line` is the number of its first line. *flagless says that it lacks the member flags, which
 * Consul always writes.
 */
json_t *consul_entry_read(struct bytes text, uint64_t line, bool *flagless, struct buf *why);

/* Could this line of an import be such an entry, and mean another value then? */
bool consul_entry_resembles(json_t *record);

#endif
