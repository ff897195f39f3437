#ifndef WORKER_REPLICA_GAUGES_H
#define WORKER_REPLICA_GAUGES_H

#include "worker/replica/base/context.h"

/* Metrics that are read off the replica's state once a turn. Counters are incremented where the event happens. */
void gauges_init(struct replica *r);
void gauges_fini(struct replica *r);
/* Call it when the log is open: the term found in it is not counted as an election of this run. */
void gauges_opened(struct replica *r);
/* At the end of each turn. */
void gauges_turn(struct replica *r);

#endif
