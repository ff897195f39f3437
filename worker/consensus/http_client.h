#ifndef WORKER_CONSENSUS_HTTP_CLIENT_H
#define WORKER_CONSENSUS_HTTP_CLIENT_H

#include "common/conf/conf.h"

/*
 * Sends one HTTP request to another node, using libcurl. This blocks until the answer or a timeout, so call it on a
 * lane or before the loop runs. It ignores proxies in the environment and does not follow redirects.
 */
struct http_client_answer {
	long status; /* HTTP status; 0: there was no answer */
	const char *problem; /* why there was no answer, valid until the next request; NULL: there was one */
	const char *denial; /* if access control has refused the request: what to do; static. Else NULL */
	bool failed_in_tls; /* `problem` is about the handshake or a certificate */
	char detail[400]; /* memory for `problem` */
	struct buf body; /* free it with buf_free() */
};

/* Copies of the files that requests need, so that a reload can't take them from a lane. */
struct http_client_keys {
	struct blob *authorities, *certificate, *key; /* each may be empty */
	bool trusts_system; /* besides `authorities` */
	bool like_go; /* see common/tls/chain.h */
	char *token; /* may be empty */
};
struct http_client_keys http_client_keys_of(const struct conf *c);
/* Accepts zeroed memory. */
void http_client_keys_free(struct http_client_keys *t);

/* Sends GET or, with a JSON body, POST. `address` is HOST:PORT, perhaps with a scheme, and `path` begins with a slash.
 * Sets all fields of *out, and reuses the memory of its body. */
void http_client_request(struct http_client_answer *out, const struct http_client_keys *keys,
    const char *address, const char *path, const char *body);

#endif
