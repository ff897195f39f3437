#ifndef WORKER_HTTP_WORKER_ACCESS_LOGINS_H
#define WORKER_HTTP_WORKER_ACCESS_LOGINS_H

#include "common/ipc/ipc.h"
#include "common/recent.h"
#include "worker/http/message/authorization.h"

#define LOGIN_TOKEN_BYTES (sizeof(LOGIN_PREFIX) - 1 + LOGIN_PAYLOAD_DIGITS + 32)

enum login_state {
	LOGIN_UNKNOWN, /* no key of the cluster has signed the token */
	LOGIN_ENDED, /* its time is over, or its key is retired */
	LOGIN_VALID,
};

/*
 * The tokens that passwords get (docs/decisions/0078, docs/decisions/0082). Such a token names a principal, its stamp and a time, and is signed with the
 * key of the cluster. It is valid for `ttl` after that time, and at this member also for `ttl` after its last use. Set the first
 * three fields at any time, and zero the rest.
 */
struct logins {
	struct span ttl;
	struct span lifetime; /* if not 0, a token ends this long after its time, whatever its uses */
	struct recent_table *uses; /* borrowed; all HTTP workers of the member share it */
	struct ipc_login_key keys[IPC_LOGIN_KEYS_MAX];
	size_t key_count;
	/* Saves checking the signature of each request. */
	struct checked_token {
		uint8_t digest[DIGEST_BYTES];
		char payload[LOGIN_PAYLOAD_DIGITS]; /* a request may bring the two in different headers */
		const struct ipc_login_key *key;
	} checked[1024];
};

struct login_payload {
	uint64_t principal, stamp;
	uint64_t issued_ms; /* Unix time */
};

/* Copies those of struct ipc_cluster. */
void logins_set_keys(struct logins *l, struct bytes keys);
/* Needs a key. */
void logins_issue(const struct logins *l, struct login_payload payload, char token[LOGIN_TOKEN_BYTES + 1]);
/* Notes the use of a valid token. Sets a->login_epoch if a key has signed it. */
enum login_state logins_check(
    struct logins *l, struct authorization *a, uint64_t unix_ms, struct instant now);
struct login_payload logins_payload_of(const struct authorization *a);

#endif
