#ifndef WORKER_HTTP_WORKER_LOGINS_H
#define WORKER_HTTP_WORKER_LOGINS_H

#include "common/clock.h"
#include "common/ipc/ipc.h"
#include "worker/http/authorization.h"

/*
 * The tokens that passwords get (docs/decisions/0078). Such a token claims a principal, its stamp and a time, and is signed with the
 * key of the cluster. It is valid for `ttl` after that time, and at this worker also for `ttl` after its last use. Set the first
 * three fields at any time, and zero the rest.
 */
struct logins {
	bool has_key;
	uint8_t key[IPC_LOGIN_KEY_BYTES];
	struct span ttl;
	struct used_login *used;
};

/* Beyond this, the token that was used longest ago is forgotten. */
#define LOGINS_USED_MAX 100000
#define LOGIN_TOKEN_BYTES (sizeof(LOGIN_PREFIX) - 1 + LOGIN_CLAIM_DIGITS + 32)

struct login_claim {
	uint64_t principal, stamp;
	uint64_t issued_ms; /* Unix time */
};

/* Needs the key. */
void logins_issue(const struct logins *l, struct login_claim claim, char token[LOGIN_TOKEN_BYTES + 1]);
/* Sets a->logged_in if its token is valid, and notes the use. It never clears it, so an open call outlasts its token's time. */
void logins_check(struct logins *l, struct authorization *a, uint64_t unix_ms, struct instant now);
struct login_claim logins_claim_of(const struct authorization *a);

#endif
