#ifndef WORKER_REPLICA_MEMBERS_MEMBERSHIP_H
#define WORKER_REPLICA_MEMBERS_MEMBERSHIP_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Drives the membership of a node that has a cluster (docs/decisions/0010): each turn it reacts to new configurations,
 * and gives the parts in this folder their time.
 *
 * Any node takes a request to add or remove a member (REQUEST_CHANGE), and follows it to its end (change_request.h).
 * The leader carries it out (change_queue.h).
 */
void membership_init(struct replica *r);
void membership_fini(struct replica *r);

/* Routes a request for a change. For nodes with a log. */
void membership_route(struct replica *r, struct pending *p, const struct raft_view *v);
/* Call it once a turn. Handles new and newly committed configurations, and the waiting changes. */
void membership_turn(struct replica *r);
void membership_tick(struct replica *r);
/* Has raft a configuration, new or newly committed, that membership_turn() has not handled? */
bool membership_has_news(const struct replica *r);
/* Does a request for a change wait, here or at the leader? */
bool membership_is_changing(const struct replica *r);

#endif
