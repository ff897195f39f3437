#ifndef WORKER_HTTP_WORKER_NAMED_CLUSTER_H
#define WORKER_HTTP_WORKER_NAMED_CLUSTER_H

#include "worker/http_worker/role.h"

/* The header Holdfast-Cluster, of requests and of responses (docs/use/HTTP.md "Clusters"). */

/* From now on every response names this cluster; 0: none. */
void named_cluster_set(struct http *h, uint64_t cluster);
/* Sets *cluster to the one that a parsed request names by its header or its parameter; 0: none. Error: ERR_BAD_REQUEST. */
enum err named_cluster_parse(const struct request *q, struct operation *op, uint64_t *cluster);

#endif
