#ifndef WORKER_REPLICA_AGREEMENT_H
#define WORKER_REPLICA_AGREEMENT_H

#include "worker/replica/base/context.h"
#include "worker/replica/base/state_hashes.h"

/*
 * Compares the states of all members. Each node notes the hash of its state at every multiple of `hash_every`, at the
 * first entry of each term, and at each no-op with data, which a leader adds after it has sent an image. The node reports the hash to the leader until the leader
 * announces the right one, which is the hash that a majority of all voters holds. A node with another hash
 * quarantines itself (docs/decisions/0014).
 *
 * If no hash has a majority, there is a dispute. Each node marks it in its state, and tells a leader that does not know of it. The
 * mark stays until the node's own hash is agreed at that index or later, or the state is replaced.
 */
void agreement_init(struct replica *r);
void agreement_fini(struct replica *r);
/* Call it when the state has been opened: a previous run of this node may have quarantined it, or marked a dispute. */
void agreement_open(struct replica *r);

/* This node's state had this hash at that index. */
void agreement_note(struct replica *r, struct state_hash p);
/* Call the first when an image is about to replace this node's state, the second when it has. */
void agreement_replacing(struct replica *r);
void agreement_replaced(struct replica *r);
/* Frames to this peer arrive again. */
void agreement_reconnected(struct replica *r, uint64_t peer);
/* This node has asked for a read index. If there is a dispute, it hears of that first. */
void agreement_warn_reader(struct replica *r, uint64_t reader);
/* Call it once a turn, on a member. */
void agreement_turn(struct replica *r);
struct instant agreement_deadline(const struct replica *r);

/* The last hash on which a majority agreed; index 0 if there is none. */
struct state_hash agreement_last(const struct replica *r);

void on_hash(struct replica *r, uint64_t from, const struct peer_hash *m);
void on_disputed(struct replica *r, uint64_t from, const struct peer_disputed *m);
void on_agreed(struct replica *r, uint64_t from, const struct peer_agreed *m);

#endif
