#ifndef CTL_KEYS_SLASH_HINT_H
#define CTL_KEYS_SLASH_HINT_H

#include "ctl/client/query.h"

/* For a prefix without keys: it may lack the slash that Kubernetes' keys begin with, or have one too many. */

/* Replaces *similar by the prefix with its first slash added or removed. Returns false if no such prefix is worth a hint. */
bool slash_hint_choose(struct bytes prefix, struct buf *similar);
/* The query whose answer has the `count` of the keys with this prefix. */
struct query slash_hint_query(struct bytes similar);
/* Names the similar prefix on standard error if it has keys. A failure gives no hint. With access control, only a terminal gets
 * the hint: the grants may not cover that prefix, and a script would fill the audit log with refusals. */
void slash_hint_give(struct bytes prefix);
/* The same, but always only on a terminal. For commands that scripts repeat, and that must cost them no further request. */
void slash_hint_give_on_terminal(struct bytes prefix);

#endif
