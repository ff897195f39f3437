#ifndef WORKER_REPLICA_MEMBERS_MEMBERSHIP_H
#define WORKER_REPLICA_MEMBERS_MEMBERSHIP_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Adding and removing members (docs/decisions/0010). Any node takes such a request (REQUEST_CHANGE) and passes it to
 * the leader. The leader first dials a new node, and reads from its hello who it is. So a node that can't be reached,
 * or that belongs to another cluster, changes nothing.
 *
 * The node that was asked answers when it knows a committed configuration with the wanted result. If a change was
 * lost with its leader, it asks again; a change that was made already is not made twice.
 */
#define NEWCOMERS_MAX 16 /* the most changes that a leader works on at a time */

void membership_init(struct replica *r);
void membership_fini(struct replica *r);

/* Routes a request for a change. For nodes with a log. */
void membership_route(struct replica *r, struct pending *p, const struct raft_view *v);
/* Call it once a turn. Handles new and newly committed configurations, and the waiting changes. */
void membership_turn(struct replica *r);
void membership_tick(struct replica *r);

/* The node at this address can't become a member. `why` is the rest of a sentence about that node. */
void membership_refused(struct replica *r, struct bytes address, const char *why);
/* No node answers at this address for now. Copies. */
void membership_unanswered(struct replica *r, struct bytes address, const char *why);
/* Writes the peer addresses of nodes that are to be added, at most NEWCOMERS_MAX, borrowed. Returns their number. */
size_t membership_newcomers(const struct replica *r, struct bytes *addresses);

void on_change(struct replica *r, uint64_t from, const struct peer_change *m);
void on_changed(struct replica *r, uint64_t from, const struct peer_changed *m);

#endif
