#ifndef CTL_DATA_REVERT_PREVIEW_H
#define CTL_DATA_REVERT_PREVIEW_H

#include "ctl/data/revert_plan.h"

/* Returns the word for an action, such as "restore". */
const char *revert_preview_verb(enum revert_action action);
/* Prints one line for people: the action, the key, and how its value would change. A terminal also gets the kind and the name
 * of an object of Kubernetes. No part of a Secret's value is shown. */
void revert_preview_line(FILE *to, const struct revert_change *c);

#endif
