#ifndef WORKER_API_NATIVE_LIFE_H
#define WORKER_API_NATIVE_LIFE_H

#include "worker/api/json/json_field.h"

/*
 * How long a key, a lease or a lock lives: times to live and ids of leases in native requests. All errors are
 * ERR_BAD_REQUEST, with the reason in op->why.
 */

/* Parses the id of a lease. `name` is for errors. */
enum err life_parse_lease(struct operation *op, struct bytes text, const char *name, uint64_t *id);
/* The same for a member, which may also be a number. Leaves *id unchanged if the member is absent. */
enum err life_lease_field(struct operation *op, json_t *object, const char *name, uint64_t *id);
/* Makes the read of one page of leases or sessions, from `limit` and the id in `after`. */
enum err life_parse_list(struct operation *op, enum kv_step_kind kind);

/* Each takes `ttl` or `lease` into the step. Without them the step stays as lower feature levels know it. */
enum err life_of_query(struct operation *op, struct kv_step *step);
enum err life_of_object(struct operation *op, json_t *object, struct kv_step *step);

#endif
