#ifndef WORKER_REPLICA_BASE_PEER_METER_H
#define WORKER_REPLICA_BASE_PEER_METER_H

#include "worker/replica/base/context.h"

/* The traffic and the round trips of each other member, for etcd's metrics. Nodes that are no members are not counted. */
void peer_meter_init(struct replica *r);

/* Call it when the configuration has changed. */
void peer_meter_follow(struct replica *r);
void peer_meter_sent(struct replica *r, uint64_t to, size_t bytes, bool queued);
void peer_meter_received(struct replica *r, uint64_t from, size_t bytes);
/* Takes any message that this node sends or receives. */
void peer_meter_time(struct replica *r, const struct raft_message *m);

#endif
