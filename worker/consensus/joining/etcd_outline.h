#ifndef WORKER_CONSENSUS_JOINING_ETCD_OUTLINE_H
#define WORKER_CONSENSUS_JOINING_ETCD_OUTLINE_H

#include "worker/offline/etcd_load.h"
#include "worker/replica/replica.h"

/* Returns what etcd_load_check() has found in a member's files, as a takeover and its proof need it. The result borrows `outline`,
 * which is empty at first. */
struct takeover etcd_outline_files(const struct etcd_load *l, struct buf *outline);

#endif
