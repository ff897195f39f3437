#ifndef WORKER_HTTP_REFUSAL_H
#define WORKER_HTTP_REFUSAL_H

#include "worker/http/core.h"

/* The sentences with which both protocols refuse a request. Each is in static memory, valid until the next call. */

const char *refusal_slow_body(const struct server_options *o, enum pace_found found);
/* `announced` is 0 if the request has not given the size. */
const char *refusal_large_body(uint64_t announced, size_t limit, const char *option);
const char *refusal_no_room(const struct server_core *s);
const char *refusal_full(const struct server_core *s);

#endif
