#ifndef CTL_DATA_REVERT_COMPARE_H
#define CTL_DATA_REVERT_COMPARE_H

#include "ctl/data/key_pattern.h"
#include "ctl/data/revert_author.h"
#include "ctl/data/revert_plan.h"
#include "ctl/target/past_state.h"

/* These read the past and the present, give the plan each key that may differ, in their order, and seal it. */

/* The past is the cluster's own, at the plan's revision. */
void revert_compare_with_window(struct revert_plan *p);
/* The past of each key is the one before the changes of the plan's author. Returns those keys, which the caller owns. */
struct authored_key *revert_compare_by_author(struct revert_plan *p);
void revert_compare_with_target(
    struct revert_plan *p, struct target_reading *past, const struct key_patterns *patterns);

#endif
