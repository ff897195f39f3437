#ifndef WORKER_REPLICA_REQUESTS_TOKEN_CLOCK_H
#define WORKER_REPLICA_REQUESTS_TOKEN_CLOCK_H

#include "worker/replica/base/context.h"

/*
 * Tells the loop's principals the time of day, by which their tokens expire. Each node judges by its own clock, and the state machine
 * by none (docs/decisions/0111). To the rest of the replica an expiry looks like a change of the principals.
 */
void token_clock_init(struct replica *r);
/* Call it before a request is identified, and before events are sent. It reads the clock only if some token has an expiry. */
void token_clock_follow(struct replica *r);
/* Call it when r->principals has changed. The caller then checks the watches again. */
void token_clock_reset(struct replica *r);

struct instant token_clock_deadline(const struct replica *r);
void token_clock_tick(struct replica *r);

#endif
