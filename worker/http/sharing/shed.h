#ifndef WORKER_HTTP_SHARING_SHED_H
#define WORKER_HTTP_SHARING_SHED_H

#include "worker/http/core.h"

/* Decides who gives way at the limits of connections and of the backlog (docs/decisions/0073). For server.c only. Both functions
 * call handlers. */

/* Makes room for a new connection from this source, if the server is at its limit and another client has many more. */
void shed_connections(struct server_core *s, const struct source *source);
/* Cuts off endless exchanges while their backlog is above the limit. */
void shed_backlog(struct server_core *s, size_t bytes_max);

#endif
