#ifndef WORKER_REPLICA_MEMBERS_CHANGE_QUEUE_H
#define WORKER_REPLICA_MEMBERS_CHANGE_QUEUE_H

#include "worker/replica/base/context.h"

/*
 * The changes of members that wait on the leader until it has proposed or refused them (docs/decisions/0010).
 *
 * The leader first dials a new node, and reads from its hello who it is. So a node that can't be reached, or that
 * belongs to another cluster, changes nothing.
 */
#define NEWCOMERS_MAX 16 /* the most changes that a leader works on at a time */

void change_queue_init(struct replica *r);
void change_queue_fini(struct replica *r);

/* Queues a copy of `what`, a member_change. The node `from` has asked for it under `number`, and gets its answer before
 * `until`. ERR_BUSY if the queue is full. */
enum err change_queue_add(
    struct replica *r, uint64_t from, uint64_t number, struct bytes what, struct instant until);
/* Proposes or refuses each change that need not wait longer, and answers it. */
void change_queue_turn(struct replica *r);

/* The node at this address can't become a member. `why` is the rest of a sentence about that node. */
void change_queue_refused(struct replica *r, struct bytes address, const char *why);
/* No node answers at this address for now. Copies. */
void change_queue_unanswered(struct replica *r, struct bytes address, const char *why);
/* Writes the peer addresses of nodes that are to be added, at most NEWCOMERS_MAX, borrowed. Returns their number. */
size_t change_queue_newcomers(const struct replica *r, struct bytes *addresses);

void on_change(struct replica *r, uint64_t from, const struct peer_change *m);
size_t change_queue_count(const struct replica *r);

#endif
