#ifndef WORKER_API_CONSUL_KEY_LIST_H
#define WORKER_API_CONSUL_KEY_LIST_H

#include "common/threshold.h"
#include "worker/api/call.h"
#include "worker/api/pager.h"

/*
 * The first pass over the pages of a prefix. It finds the X-Consul-Index, which must be known before the first byte of the response.
 * It may collect the beginning of the response on its way, which is all of a small list. It reads the other pages without values.
 */

/* It collects no further page beyond this much JSON. */
#define KEY_LIST_COLLECTED_BYTES threshold((size_t)1024 * 1024, 1)
/* The index of a list of folders is exact up to this many keys under its prefix. Beyond that it is the present revision. */
#define KEY_LIST_INDEX_KEYS_MAX 10000

/* Zeroed memory collects nothing. The functions take the pager of a STEP_RANGE or a STEP_LIST_FOLDER. */
struct key_list {
	bool collects; /* the next page; the caller sets it before the first */
	uint64_t index;
	bool filtered; /* the client's grants cover only a part of the prefix */
	struct buf json; /* by key_list_put_page() */
	struct buf after; /* the rest of the list begins behind this key */
	bool is_whole; /* there is no rest */
};

/* Frees what it has collected. It can then begin again. */
void key_list_reset(struct call *c, struct key_list *l);
/* Makes the cleared `op` the read of the next page. */
void key_list_ask(const struct key_list *l, const struct pager *p, struct operation *op);
/* Adds the result of that read. Returns true if the pass needs a further page. */
bool key_list_add_page(struct call *c, struct key_list *l, struct pager *p, const struct kv_result *result);

/* The step that finds the last deletion under the prefix; for a list of folders, the last change. */
struct kv_step key_list_last_change(const struct pager *p);
/* Appends the records of the pager's page as JSON, each after a comma. Returns their highest modify revision. */
uint64_t key_list_put_page(struct buf *to, struct pager *p, bool pretty);

#endif
