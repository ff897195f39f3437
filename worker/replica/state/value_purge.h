#ifndef WORKER_REPLICA_STATE_VALUE_PURGE_H
#define WORKER_REPLICA_STATE_VALUE_PURGE_H

#include "worker/replica/base/context.h"
#include "worker/replica/base/purge_report.h"

/* The phase of a purge (purger.h) that runs the steps of the blanker (worker/kv/values/blanker.h) on the state lane. */
struct value_purge;

struct value_purge *value_purge_new(void);
/* The lanes must have ended. */
void value_purge_free(struct value_purge *p);
/* Is a step or its prefetch on a lane? Nothing may begin then. */
bool value_purge_is_busy(const struct value_purge *p);

/* Begins with the table in use, and `files_base` as in struct blanker_limits. */
void value_purge_begin(struct replica *r, struct value_purge *p, uint64_t files_base);
/* Call it once a turn, as long as that table is in use. */
struct purge_report value_purge_turn(struct replica *r, struct value_purge *p);
struct instant value_purge_deadline(const struct value_purge *p);
/* Call it when the phase is done, has failed, or is given up. */
void value_purge_end(struct replica *r, struct value_purge *p);

#endif
