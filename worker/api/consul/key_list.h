#ifndef WORKER_API_CONSUL_KEY_LIST_H
#define WORKER_API_CONSUL_KEY_LIST_H

#include "worker/api/pager.h"

/* Makes one JSON array of the pages of a prefix, and finds its X-Consul-Index. */

/* The largest answer. The answers that an HTTP worker is collecting have a common limit too (call_room()). */
#define KEY_LIST_BYTES_MAX ((size_t)1 << 30)
/* The index of a list of folders is exact up to this many keys under its prefix. Beyond that it is the present revision. */
#define KEY_LIST_INDEX_KEYS_MAX 10000

/* Set `pretty`; the other fields begin as zeros. The functions take the pager of a STEP_RANGE or a STEP_LIST_FOLDER. */
struct key_list {
	bool pretty;
	uint64_t index; /* final once the last page has been added */
	size_t count;
	bool filtered; /* the client's grants cover only a part of the prefix */
	struct buf json;
	unsigned depth; /* of `json`, if it is pretty */
};

/* Frees what it has collected. It can then begin again. */
void key_list_reset(struct key_list *l);
/* Makes the cleared `op` the read of the next page. */
void key_list_ask(const struct pager *p, struct operation *op);
/* Adds the result of that read. `json` is complete if the pager has no further page. */
void key_list_add_page(struct key_list *l, struct pager *p, const struct kv_result *result);

#endif
