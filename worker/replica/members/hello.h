#ifndef WORKER_REPLICA_MEMBERS_HELLO_H
#define WORKER_REPLICA_MEMBERS_HELLO_H

#include "worker/replica/base/context.h"

/*
 * Updates this node's hello and the list of peers that it dials. To have them updated, set `hello_due` or `peers_due`
 * in struct replica.
 */
void hello_turn(struct replica *r);

#endif
