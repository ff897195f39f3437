#ifndef CTL_ETCD_USERS_H
#define CTL_ETCD_USERS_H

#include "ctl/etcd/client.h"
#include "worker/kv/builder.h"

/* The users and roles of a running etcd. Only its snapshot has the hashes of their passwords. */
struct etcd_users;

/* The directory gets a temporary file. NULL: there are none, or a remark has said why they cannot be copied. */
struct etcd_users *etcd_users_fetch(struct etcd_client *client, const char *directory);
/* Adds them to a state, with access control off, and frees them. Accepts NULL. */
void etcd_users_add(struct etcd_users *u, struct builder *b);

#endif
