#ifndef WORKER_API_ETCD_CLUSTER_MEMBERS_H
#define WORKER_API_ETCD_CLUSTER_MEMBERS_H

#include "worker/api/etcd/rpc/unary.h"

/* What the methods of etcd's Cluster service share. */

/* Asks for an empty read, which lets this node catch up with a leader that a majority confirms. */
void members_ask_to_catch_up(struct unary_call *c);
/* Append a whole MemberListResponse, or a MemberAddResponse for the member with this id. */
void members_put_list(struct unary_call *c, const struct status_node *s);
void members_put_added(struct unary_call *c, const struct status_node *s, uint64_t member_id);

#endif
