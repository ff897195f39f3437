#ifndef WORKER_REPLICA_SNAPSHOT_IMAGE_SEND_H
#define WORKER_REPLICA_SNAPSHOT_IMAGE_SEND_H

#include "worker/replica/base/context.h"

/*
 * Sends images of the leader's state to members that need one. They wait in a queue, and one image is sent at a time.
 * Pieces are kept until they are acknowledged, so a broken connection costs only the pieces that were on their way. A
 * window limits how much is unacknowledged, and so how long heartbeats wait on a slow connection. All images end when
 * the term ends.
 */
void image_send_init(struct replica *r);
void image_send_fini(struct replica *r);
/* Raft has found that this peer needs an image. */
void image_send_wanted(struct replica *r, uint64_t peer);
/* Call it once a turn. */
void image_send_turn(struct replica *r);
struct instant image_send_deadline(const struct replica *r);
/* There is a new connection to this peer, so pieces that were on their way may be lost. */
void image_send_reconnected(struct replica *r, uint64_t peer);
/* How many images other nodes have installed since the start. */
uint64_t image_send_installed(const struct replica *r);

/* From the receiver. */
void on_image_ack(struct replica *r, uint64_t from, const struct peer_image_ack *m);
/* Does a member wait for an image, receive one, or catch up after one? */
bool image_send_is_on(const struct replica *r);

#endif
