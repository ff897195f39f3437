#ifndef WORKER_API_CONSUL_LISTING_H
#define WORKER_API_CONSUL_LISTING_H

#include "worker/api/dialect.h"

/* Consul's lists have no pages. A listing reads a prefix in pages, all at one revision, and makes one JSON array of them. */

/* The largest answer. The answers that an HTTP worker is collecting have a common limit too (struct call_env). */
#define LISTING_BYTES_MAX ((size_t)1 << 30)
/* The index of a list of folders is exact up to this many keys under its prefix. Beyond that it is the present revision. */
#define LISTING_INDEX_KEYS_MAX 10000

/* Set the first four fields; the others begin as zeros. */
struct listing {
	struct bytes prefix, separator; /* borrowed; without a separator there are no folders */
	bool keys_only, pretty;

	uint64_t revision; /* that it reads; 0: no page has come */
	uint64_t index; /* for X-Consul-Index, once it is complete */
	size_t count;
	bool filtered; /* the client's grants cover only a part of the prefix */
	struct buf after;
	struct buf json;
	unsigned depth; /* of `json`, if it is pretty */
};

/* Frees what it has read. It can then begin again. */
void listing_reset(struct listing *l);
/* Makes `op` the read of the next page. `level` is that of the first. */
void listing_ask(const struct listing *l, enum read_level level, struct operation *op);
/* Takes the result of that read. Returns true if it was the last page; `json` is complete then. */
bool listing_take(struct listing *l, const struct kv_result *result);

#endif
