#ifndef CTL_TARGET_PAST_STATE_H
#define CTL_TARGET_PAST_STATE_H

#include "ctl/client/doc.h"
#include "ctl/target/reading.h"

/* The keys at one point of a target, for revert --from. A failure ends the process. */

/* Opens the target, and makes the state at a revision or a time. r->playback.reached is that point then. */
void past_state_load(struct target_reading *r, const char *url, const char *point);
/* Replaces *key by the first one that is not lower. False: there is none. */
bool past_state_seek(struct target_reading *r, struct buf *key);
/* Returns the record as a get in a transaction has it, or NULL. The caller owns it. */
json_t *past_state_get(struct target_reading *r, struct bytes key);

#endif
