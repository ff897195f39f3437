#ifndef WORKER_API_ETCD_KEYS_PAGES_H
#define WORKER_API_ETCD_KEYS_PAGES_H

#include "worker/api/etcd/rpc/unary.h"

/* Reads a range in pages, all at one revision. Set the first five fields; the others begin as zeros. */
struct pages {
	struct buf key, to; /* owned */
	uint8_t flags; /* of a STEP_RANGE, without KV_REVISION */
	uint64_t asked; /* the revision that the client has named; 0: the present */
	enum read_level level; /* of the first page */

	uint64_t present; /* the revision of the node that gave the first page; 0: none has come */
	struct buf after;
	struct reader records; /* what is left of this page */
	bool more; /* there is a further page */
};

void pages_fini(struct pages *p);
/* Makes c->op a read of these steps: of the next page of at most `limit` records (0: any number), of the number of keys in
 * the whole range, or of both. */
enum { PAGES_RECORDS = 1 << 0, PAGES_COUNT = 1 << 1 };
void pages_ask(struct pages *p, struct unary_call *c, unsigned what, uint64_t limit);
/* Takes the answer, which may have ERR_COMPACTED. Sets *count if it has one. */
enum grpc_code pages_take(struct pages *p, struct unary_call *c, const struct answer *a, uint64_t *count);
/* Takes the next record of that answer, and borrows it. False: the page is over. */
bool pages_next(struct pages *p, struct kv_record *out);

#endif
