#ifndef CTL_ADMIN_LOSSES_H
#define CTL_ADMIN_LOSSES_H

#include "common/text/json_doc.h"

/* Whoever adds one thing with access set may not expect that it replaces all the others. This warns of what a principal had `before`
 * and lacks `after`, and prints the command that gives it both. `before` may be NULL. */
void losses_warn(const char *name, const json_t *before, const json_t *after);

#endif
