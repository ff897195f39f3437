#ifndef WORKER_CONSENSUS_JOINING_ETCD_LEFTOVER_H
#define WORKER_CONSENSUS_JOINING_ETCD_LEFTOVER_H

#include "worker/replica/replica.h"
#include "worker/worker.h"

/*
 * After a takeover, etcd's files stay beside the node's directory until the operator removes them. This reads them, and compares them
 * with what the cluster has imported (docs/decisions/0099). It logs the result, and sets the metrics holdfast_etcd_leftover_* for as
 * long as they are there with data. It lives as long as the process, and borrows the replica.
 */
void etcd_leftover_watch(struct worker *w, const struct replica *r);

#endif
