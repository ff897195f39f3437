#ifndef WORKER_REPLICA_SNAPSHOT_IMAGE_RECEIVE_H
#define WORKER_REPLICA_SNAPSHOT_IMAGE_RECEIVE_H

#include "worker/replica/base/context.h"

/*
 * Receives an image of the leader's state (InstallSnapshot, §5.1). A node needs one if the leader's log no longer has
 * the entries that it lacks, or if its own state is quarantined.
 *
 * The new state is built beside the old one, on a lane of its own, and changes nothing until it is complete, verified
 * and durable. Then raft accepts it (raft_install()), the log lane replaces state and log on disk
 * (replica/persist.c), and the state lane switches to the new state (replica/apply.c). After a crash the node has
 * either the old state or the new one.
 *
 * A piece is acknowledged when it has been written, so at most the sender's window waits here.
 */
void image_receive_init(struct replica *r);
void image_receive_start(struct replica *r);
/* Call it after the lane has ended. */
void image_receive_fini(struct replica *r);

/* From the leader. */
void on_image(struct replica *r, uint64_t from, const struct peer_image *m);

/* Call it once a turn. Drops an incomplete image whose term is over or whose sender is silent, because no other image
 * may come to replace it. */
void image_receive_turn(struct replica *r);
struct instant image_receive_deadline(const struct replica *r);

/* Is an image arriving or being installed? */
bool image_receive_is_on(const struct replica *r);
/* The state that raft has accepted (raft_install()). Borrowed. */
struct table *image_receive_table(const struct replica *r);

struct received_image {
	struct raft_pos pos; /* the last position that it contains */
	struct table *table;
	struct kv *kv; /* the state machine on that table */
};
/* Call it when state and log have been replaced on disk. The caller owns the new state. Tells the leader that the
 * image is done. */
struct received_image image_receive_take(struct replica *r);

#endif
