#ifndef WORKER_CONSENSUS_JOINING_ETCD_TAKEOVER_H
#define WORKER_CONSENSUS_JOINING_ETCD_TAKEOVER_H

#include "worker/replica/replica.h"
#include "worker/worker.h"

/*
 * The disk's side of [etcd] take_over (docs/decisions/0079). The replica elects the source. That one saves the founders in its guard,
 * and asks for a new consensus worker, which imports etcd's files while it starts. The others join, and get an image.
 */
struct etcd_takeover;

/* Call it before the replica is opened. It blocks on the disk, and ends the process if the files cannot be taken over. Replaces
 * *initial if the node has no cluster yet. NULL: there is nothing to take over. */
struct etcd_takeover *etcd_takeover_begin(
    struct worker *w, struct disk *disk, struct tables *tables, struct initial_cluster *initial);
/* etcd's members; NULL if they were not read. This and the next accept NULL. */
const struct raft_config *etcd_takeover_members(const struct etcd_takeover *t);
/* Call it at the end of each turn. */
void etcd_takeover_turn(struct etcd_takeover *t, const struct replica *r);

#endif
