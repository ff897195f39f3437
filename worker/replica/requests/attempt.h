#ifndef WORKER_REPLICA_REQUESTS_ATTEMPT_H
#define WORKER_REPLICA_REQUESTS_ATTEMPT_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Each attempt to execute a request has its own number, by which log entries and messages name it. A late message
 * about an earlier attempt therefore can't be mistaken for one about the current attempt (docs/decisions/0001).
 */

/* Encodes a write as a command with the number that the next new request will get. Pass the blob to pending_new() at
 * once. */
struct blob *attempt_command(struct replica *r, struct kv_caller caller, struct bytes credential,
    struct bytes token, struct bytes operation);
/* Encodes a write of this node itself, for whose result no request waits. The caller owns the blob. Without an allowance, the
 * leader estimates one. */
struct blob *attempt_own_command(struct replica *r, struct bytes operation, uint64_t allowance);
/* The caller owns the blob. */
struct blob *attempt_encode(const struct kv_command *c);
/* The same for a command that was decoded from `command`, and has got the leader's room, allowance and time since. May change that blob. */
struct blob *attempt_stamp(struct blob *command, const struct kv_command *c);
/* The allowance for the next attempt of a write that was refused with this cost. */
uint64_t attempt_allowance(const struct replica *r, uint64_t cost);
/* Routes a read again as a write. */
void attempt_as_write(struct replica *r, struct pending *p);
/* Gives a request that is not under way a new number, and leaves it in its stage. */
void attempt_renew(struct replica *r, struct pending *p);
/* Routes the request again, under a new number and with its present caller. */
void attempt_again(struct replica *r, struct pending *p);
/* Moves all requests of one stage to another, in order. If they are to be routed again (STAGE_NEW), they get new
 * numbers. */
void attempt_all(struct replica *r, enum stage from, enum stage to);

#endif
