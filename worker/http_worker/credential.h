#ifndef WORKER_HTTP_WORKER_CREDENTIAL_H
#define WORKER_HTTP_WORKER_CREDENTIAL_H

#include "worker/http/exchange.h"

/* Returns what the client has shown (enum credential_kind). A token goes before a certificate. Valid until the next call. */
struct bytes credential_of(const struct exchange *x);

#endif
