#ifndef WORKER_HTTP_MESSAGE_AUTHORIZATION_H
#define WORKER_HTTP_MESSAGE_AUTHORIZATION_H

#include "worker/http/message/message.h"
#include "worker/tls/digest.h"

/* The token of a login is this prefix, a payload and a signature (worker/http_worker/access/logins.h). */
#define LOGIN_PREFIX "hfl_"
#define LOGIN_PAYLOAD_DIGITS 48

#define JWT_BYTES_MAX ((size_t)16 * 1024)

/* What remains of the Authorization header: "Bearer TOKEN", or Basic with the token as the password. */
struct authorization {
	bool given;
	/* Of the token. If the header is malformed, repeated or of another scheme, it is all zeros, which matches no token. */
	uint8_t digest[DIGEST_BYTES];
	bool is_bare; /* the only such header has no scheme */
	uint8_t bare_digest[DIGEST_BYTES];
	bool has_alias; /* there is an X-Consul-Token that is not empty */
	uint8_t alias_digest[DIGEST_BYTES];
	/* Of the last token that looked like a login's; otherwise zeros. */
	char payload[LOGIN_PAYLOAD_DIGITS];
	bool logged_in; /* `digest` is of a token with that payload that was valid during this call */
	uint64_t login_epoch; /* of the key that has signed it */
	/* Each token that looks like a JWT, as its digest and then as wire bytes. Only such a token cannot be judged by its digest. */
	struct buf jwts;
};

/* Overwrites the values of these headers and of X-Consul-Token in the memory that the request borrows. The head stays well-formed.
 * Call authorization_wipe() for the result. */
struct authorization authorization_take(struct request *q);
/* The same for a token that has come in another way. */
struct authorization authorization_of_token(struct bytes token);
/* Leaves it as that of a request without a token. */
void authorization_wipe(struct authorization *a);
/* It may have more than JWT_BYTES_MAX, so that its client can be told so. */
bool authorization_looks_like_jwt(struct bytes token);
/* Borrows the token that counts, if it looks like a JWT. Otherwise the result is empty. */
struct bytes authorization_jwt(const struct authorization *a);
/* Makes a value without a scheme count as the token, as the clients of etcd's gateway need. */
void authorization_admit_bare(struct authorization *a);
/* Lets the parameter `token`, or else the header X-Consul-Token, take the place of Authorization, unless it is empty. The
 * query is not overwritten, because a redirect repeats it. */
void authorization_admit_aliases(struct authorization *a, struct bytes query);
/* Like authorization_take(), for a call of gRPC. etcd's clients name the header `token` or `authorization`, and need no scheme. It may be
 * repeated with the same token. */
struct authorization authorization_take_grpc(struct request *q);

#endif
