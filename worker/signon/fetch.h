#ifndef WORKER_SIGNON_FETCH_H
#define WORKER_SIGNON_FETCH_H

#include "worker/signon/signon.h"

/* Gets an issuer's keys and endpoints. It follows no redirect, and shows no certificate and no token. */

/* Begin with zeroed memory. */
struct fetched {
	bool has_keys; /* the issuer has sent a set, which may be empty */
	size_t key_count;
	struct buf keys; /* signon_key */
	struct buf endpoints; /* a JSON object; empty: discovery has failed, or is not needed */
	struct buf
	    problem; /* printable ASCII that begins with the member of the issuer to look at; empty: none */
};

/* Has the issuer anything to fetch? */
bool fetch_is_needed(const struct kv_issuer *is);
/* Blocks for up to 20 seconds, so call it on a lane. It needs web_client_init(). */
void fetch_run(const struct kv_issuer *is, struct fetched *out);
void fetched_fini(struct fetched *f);

#endif
