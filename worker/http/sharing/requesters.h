#ifndef WORKER_HTTP_SHARING_REQUESTERS_H
#define WORKER_HTTP_SHARING_REQUESTERS_H

#include <uthash.h>

#include "worker/http/sharing/shares.h"
#include "worker/http/sharing/slices.h"
#include "worker/http/sharing/source.h"

/* A *requester* is a client as the server knows it: all connections of one address (common/net/flow.h). For the files of this
 * folder only. */
struct requester {
	struct slice_client time;
	struct share connections, backlog; /* its parts of those in struct server_core */
	size_t buffered, endless, work; /* likewise */
	uint64_t pause; /* the pause that `passed` is of */
	size_t passed; /* bytes of requests that it has begun during that */
	size_t references;
	UT_hash_handle hh;
};

/* `all` is the table, which is NULL while it is empty. Returns NULL if the address has no connection. */
struct requester *requester_find(struct requester *all, const struct source *source);
/* Finds or adds one. It stays until the last requester_unref(). */
struct requester *requester_ref(struct requester **all, const struct source *source);
void requester_unref(struct requester **all, struct requester *r, struct slices *slices);

#endif
