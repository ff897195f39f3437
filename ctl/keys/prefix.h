#ifndef CTL_KEYS_PREFIX_H
#define CTL_KEYS_PREFIX_H

#include "ctl/client/doc.h"

/* Deletes all keys that have a prefix. The result has "revision" and "deleted". A failure ends the process. */

/* At one revision if the cluster can do that, and else in steps. Asks a person first (confirm.h). */
json_t *prefix_delete(struct bytes prefix);
/* In steps, which hold up no other request for long. */
json_t *prefix_delete_in_steps(struct bytes prefix);

#endif
