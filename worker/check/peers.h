#ifndef WORKER_CHECK_PEERS_H
#define WORKER_CHECK_PEERS_H

#include "common/conf/conf.h"
#include "worker/etcdfile/directory.h"

/* How the members would reach each other under Holdfast. Each call runs in a process of its own, which ends after ten seconds,
 * whatever the resolver or the far end does. So the caller must have no other thread. */

/* Does etcd, or anything else, have the node's peer port? */
bool peers_is_port_taken(const struct conf *c);
/* Calls all peer URLs of the directory's members at once, and logs the findings. Then it asks those that answer (survey.h). */
void peers_check(const struct conf *c, struct etcd_directory *d, bool is_running);

#endif
