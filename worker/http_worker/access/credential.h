#ifndef WORKER_HTTP_WORKER_ACCESS_CREDENTIAL_H
#define WORKER_HTTP_WORKER_ACCESS_CREDENTIAL_H

#include "worker/http_worker/role.h"

/* Call it before credential_of(). Returns the present state of the login, if the token is one of a login. */
enum login_state credential_check_login(struct http *h, struct exchange *x);
/* Returns what the client has shown (enum credential_kind). A token goes before a certificate. Valid until the next call. */
struct bytes credential_of(const struct http *h, const struct exchange *x);

/* Sets f->login by f->login_rule. False: the token looks like a JWT, or like that of a login that no known key has signed. */
bool credential_check_flight(struct flight *f);
/* Like credential_of(), with the login as it counts for this flight. */
struct bytes credential_of_flight(const struct flight *f);

#endif
