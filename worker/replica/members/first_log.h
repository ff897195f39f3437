#ifndef WORKER_REPLICA_MEMBERS_FIRST_LOG_H
#define WORKER_REPLICA_MEMBERS_FIRST_LOG_H

#include "worker/replica/base/context.h"

/*
 * Makes a node's entry into a cluster durable: the log lane saves the new identity, and creates and opens the log.
 * formation.h decides which cluster that is. A zeroed struct is ready for use.
 */
struct first_log {
	bool is_alone; /* set it before first_log_create(), which then writes datadir/alone_note.h */
	bool creating; /* the log lane is at work; r->identity is still unformed */
	/* r->identity and r->wal are set, and `found` waits for first_log_take(); never with `creating`. */
	bool ready;
	struct wal_found found; /* the contents of the new log */
};

void first_log_free(struct first_log *l);
/* `founding` is the cluster's first configuration; it is copied. `l` must outlive the log lane's work. */
void first_log_create(struct replica *r, struct first_log *l, uint64_t cluster, struct bytes founding);
/* Returns true once, when the log is open. The caller takes *found and must free it. */
bool first_log_take(struct first_log *l, struct wal_found *found);

#endif
