#ifndef WORKER_REPLICA_MEMBERS_CHANGE_REQUEST_H
#define WORKER_REPLICA_MEMBERS_CHANGE_REQUEST_H

#include "common/ipc/member.h"
#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Follows a client's request to add or remove a member, on the node that the client has asked.
 *
 * That node answers when it knows a committed configuration with the wanted result. If a change was lost with its
 * leader, it asks the next leader; a change that was made already is not made twice.
 */

/* Decodes a request that is known to be well formed. The result borrows from `data`. */
struct member_change change_request_decode(const struct blob *data);
/* Sends the request to the leader, which is another node. */
void change_request_send(struct replica *r, struct pending *p, const struct raft_view *v);
/* Does the committed configuration show the change, which a leader has accepted? */
bool change_request_is_done(const struct replica *r, const struct pending *p);
/* Answers the requests that are done, and routes those again that went to the leader of an earlier term. */
void change_request_turn(struct replica *r);

/* The leader's answer. If this node is the leader, it comes straight from change_queue.h. */
void on_changed(struct replica *r, uint64_t from, const struct peer_changed *m);

#endif
