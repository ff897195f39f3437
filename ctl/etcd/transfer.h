#ifndef CTL_ETCD_TRANSFER_H
#define CTL_ETCD_TRANSFER_H

#include "ctl/etcd/copy.h"
#include "ctl/etcd/keyspace.h"

/*
 * Copies a running etcd into a builder (docs/decisions/0054). A watch of all keys begins first. Each page is then read at the
 * present revision, and the events are applied between the pages. So nothing old is read, and a compaction does no harm.
 * What Holdfast cannot hold ends the process.
 */
struct transfer {
	struct etcd_client *calls, *watches;
	struct etcd_call *watch; /* NULL: none is open, and the next step starts one */
	struct key_scan scan;
	struct copy copy;
	int64_t present; /* etcd's revision when it was last asked */
};

/* Borrows the clients, and a builder that has nothing yet. */
struct transfer transfer_begin(struct etcd_client *calls, struct etcd_client *watches, struct builder *b);
void transfer_end(struct transfer *t);

enum transfer_result {
	TRANSFER_MORE,
	TRANSFER_DONE,
	TRANSFER_LOST, /* etcd no longer has changes that the copy lacks; begin a new transfer */
};

/* Call these in this order. The first reads one page. */
enum transfer_result transfer_scan(struct transfer *t);
/* Applies the changes that come within about this time. It never returns TRANSFER_DONE. */
enum transfer_result transfer_follow(struct transfer *t, struct span time);
/* Catches up with the present, and adds the leases. The builder then has etcd's state as of copy.revision. */
enum transfer_result transfer_finish(struct transfer *t);

#endif
