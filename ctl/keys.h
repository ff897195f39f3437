#ifndef CTL_KEYS_H
#define CTL_KEYS_H

#include "ctl/doc.h"

/* The commands that read and write keys. */

/* Deletes in as many steps as it takes. Returns `revision` and `deleted`, which the caller owns. A failure ends the process. */
json_t *keys_delete_prefix(struct bytes prefix);

#endif
