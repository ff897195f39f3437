#ifndef WORKER_REPLICA_GAUGES_H
#define WORKER_REPLICA_GAUGES_H

#include "worker/replica/base/context.h"

/* Metrics that are read off the replica's state at the end of a turn. Counters are incremented where the event happens. */
void gauges_init(struct replica *r);
void gauges_fini(struct replica *r);
/* Call it when the log is open: the term found in it is not counted as an election of this run. */
void gauges_opened(struct replica *r);

/* Call them in this order. They show what reads and writes leave alone, what a write changes, what watches change, and the rest. */
void gauges_show_node(struct replica *r);
void gauges_show_writes(struct replica *r);
void gauges_show_watches(struct replica *r);
void gauges_turn(struct replica *r);

#endif
