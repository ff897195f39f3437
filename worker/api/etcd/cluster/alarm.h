#ifndef WORKER_API_ETCD_CLUSTER_ALARM_H
#define WORKER_API_ETCD_CLUSTER_ALARM_H

#include "worker/api/etcd/rpc/unary.h"

/* The alarms of a node as etcd's clients know them. NOSPACE stands for its full disk, or for the alarm of [state] quota. CORRUPT
 * stands for a quarantined or disputed state. */
struct alarms {
	Etcd__Alarm list[3];
	size_t count;
};

struct alarms alarms_of_status(const struct status_node *status);

#endif
