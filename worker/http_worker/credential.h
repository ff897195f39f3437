#ifndef WORKER_HTTP_WORKER_CREDENTIAL_H
#define WORKER_HTTP_WORKER_CREDENTIAL_H

#include "worker/http_worker/role.h"

/* Call it before each use of the credential that may ask for something. False: it looks like the token of a login, but is not
 * valid. */
bool credential_check_login(struct http *h, struct exchange *x);
/* Returns what the client has shown (enum credential_kind). A token goes before a certificate. Valid until the next call. */
struct bytes credential_of(const struct http *h, const struct exchange *x);

#endif
