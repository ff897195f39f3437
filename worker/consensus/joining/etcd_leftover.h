#ifndef WORKER_CONSENSUS_JOINING_ETCD_LEFTOVER_H
#define WORKER_CONSENSUS_JOINING_ETCD_LEFTOVER_H

#include "worker/worker.h"

/*
 * After a takeover, etcd's database stays beside the node's directory until the operator removes it. A backup job that copies it
 * would save the old data for ever. So this warns once, and sets holdfast_etcd_leftover_bytes for as long as it is there with data.
 * It lives as long as the process.
 */
void etcd_leftover_watch(struct worker *w);

#endif
