#ifndef WORKER_CONSENSUS_CLIENTS_ETCD_SNAPSHOTS_H
#define WORKER_CONSENSUS_CLIENTS_ETCD_SNAPSHOTS_H

#include "worker/replica/replica.h"
#include "worker/worker.h"

/*
 * Stands between the replica and an HTTP worker, and turns the stream of a backup into a snapshot of etcd, on a lane. The whole
 * backup must be read first. Meanwhile the HTTP worker gets empty pieces. The values for which the disk has no room are then read again.
 */
struct etcd_snapshots;

/* It lives as long as the process. `send` gets the answers. */
struct etcd_snapshots *etcd_snapshots_new(struct worker *w, struct replica *r,
    void (*send)(void *arg, uint32_t client, const struct ipc_answer *a), void *arg);

/* In place of replica_request(). */
void etcd_snapshots_request(struct etcd_snapshots *all, uint32_t client, const struct ipc_request *q);
/* These two return false if the message is about another request. */
bool etcd_snapshots_answer(struct etcd_snapshots *all, uint32_t client, const struct ipc_answer *a);
bool etcd_snapshots_credit(struct etcd_snapshots *all, uint32_t client, const struct ipc_credit *m);
/* Call these two beside those of the replica. */
void etcd_snapshots_cancel(struct etcd_snapshots *all, uint32_t client, uint64_t id);
void etcd_snapshots_forget(struct etcd_snapshots *all, uint32_t client);

#endif
