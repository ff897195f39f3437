#ifndef CTL_DATA_REVERT_HINTS_H
#define CTL_DATA_REVERT_HINTS_H

#include "ctl/data/revert_plan.h"

/* Remarks on a plan that is probably not what was meant: --prefix is missing, the revision is one too late, or the name is
 * mistyped. A request that fails only costs its hint. */
void revert_hints_give(const struct revert_plan *p);

#endif
