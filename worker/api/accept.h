#ifndef WORKER_API_ACCEPT_H
#define WORKER_API_ACCEPT_H

#include "worker/http/message/message.h"

/* Returns true if the Accept header gives the media type `wanted` a higher weight than `usual`. Wildcards count for neither. */
bool accept_prefers(const struct request *q, const char *wanted, const char *usual);

#endif
