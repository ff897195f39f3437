#ifndef WORKER_REPLICA_MEMBERS_SPARE_H
#define WORKER_REPLICA_MEMBERS_SPARE_H

#include "worker/replica/base/context.h"

/*
 * Tells a damaged member whether the others can do without it (base/repair_verdict.h).
 *
 * Such a node cannot open its replica. It only listens, and its hello says that it is damaged. The leader dials the member's
 * address in any case, and repeats its verdict there at each tick. No other caller gets one. If only the node's state is
 * damaged, and there is no leader, any voter with a trusted state gives the verdict.
 */
void spare_tick(struct replica *r);

#endif
