#ifndef WORKER_HTTP_COMPOSE_H
#define WORKER_HTTP_COMPOSE_H

#include "worker/http/http1/conn.h"

/* Writes the head of an HTTP/1.1 answer to s->out. */
void compose_head(struct server_core *s, const struct conn *c, const struct response *r);
/* Returns the header lines of an HTTP/2 answer. Borrows from s->out or from the response. */
struct bytes compose_lines(struct server_core *s, const struct exchange *x, const struct response *r);

#endif
