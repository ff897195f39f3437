#ifndef WORKER_REPLICA_STATE_COLLECTOR_DRIVER_H
#define WORKER_REPLICA_STATE_COLLECTOR_DRIVER_H

#include "worker/replica/base/context.h"

/*
 * Runs the collector of the value files (worker/kv/values/collector.h) in steps on the state lane, and removes the files that it has
 * dropped on the maintenance lane. When disk space gets short, the window gives up the files that only it needs.
 */
void collector_driver_init(struct replica *r);
void collector_driver_fini(struct replica *r);

/* Call it once a turn. */
void collector_driver_turn(struct replica *r);
struct instant collector_driver_deadline(const struct replica *r);
/* The collector has work that no entry has caused. */
void collector_driver_wake(struct replica *r);

/* The size of the retired value files and the archive, as of the collector's last step. */
uint64_t collector_driver_window_bytes(const struct replica *r);

#endif
