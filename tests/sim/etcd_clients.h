#ifndef TESTS_SIM_ETCD_CLIENTS_H
#define TESTS_SIM_ETCD_CLIENTS_H

/*
 * Clients of etcd's API, through the HTTP workers of http_workers.h. They begin when the cluster has the feature level for it,
 * and the admin of users.h if it is to have one.
 *
 * Some make one call at a time, on the keys of txns.h: Range, Put, DeleteRange, Txn, Compact, and beside tenants LeaseGrant,
 * LeaseKeepAlive and LeaseRevoke. etcd_laws.h and lease_laws.h judge the responses. No write may get into the log twice, and an
 * error must have a possible cause. After the healing each must be served once more.
 *
 * The others have a stream of watches each (etcd_watchers.h).
 */
struct universe;

/* Does nothing if the plan has none. */
void etcd_clients_start(struct universe *u);
void etcd_clients_fini(struct universe *u);
/* Is a call from before the healing within the time that a slow disk has given it? If its answer was lost, it takes all of that. */
bool etcd_clients_have_extension(const struct universe *u);
bool etcd_clients_are_served(struct universe *u);

#endif
