#ifndef CTL_ETCD_LEASES_H
#define CTL_ETCD_LEASES_H

#include "ctl/etcd/copy.h"
#include "ctl/etcd/client.h"

/* etcd's leases have no revisions and cannot be watched, so they are read after the keys. Errors are those of copy.h. */

/* Can Holdfast hold the leases that etcd has now? Copies none. */
enum err etcd_leases_check(struct etcd_client *client, struct copy *c);
/* Copies all leases. One that has keys in the copy, but has ended since, gets the shortest time to live. Keys that etcd
 * keeps although it lacks their lease get none. */
enum err etcd_leases_copy(struct etcd_client *client, struct copy *c);

#endif
