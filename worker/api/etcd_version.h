#ifndef WORKER_API_ETCD_VERSION_H
#define WORKER_API_ETCD_VERSION_H

/* The version of etcd that Status and /version name. Clients choose their features by it: from 3.5.13 on, Kubernetes relies on
 * requests for a watch's progress. */
#define ETCD_VERSION "3.6.5"
#define ETCD_CLUSTER_VERSION "3.6.0"

#endif
