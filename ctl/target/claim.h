#ifndef CTL_TARGET_CLAIM_H
#define CTL_TARGET_CLAIM_H

#include "worker/backup/chain/promise.h"

/* What a running cluster says of its continuous backup. A cluster that does not answer ends the process. */
struct claim {
	struct backup_history history; /* timeline 0: no node knows it */
	struct backup_promise promise;
	bool owes_promise; /* it has made none yet */
	uint64_t index; /* of the last committed entry */
	bool has_target; /* some node has one */
	/* [backup] target, interval and heartbeat. NULL and 0 for a caller who is no admin. */
	char *target;
	uint64_t interval_ms, heartbeat_ms;
	struct buf doubters; /* the nodes whose target lacks the shipper's heartbeat, with commas */
	struct buf
	    dissenters; /* those with other [backup] recipients than the shipper; only an admin learns of them */
};

/* *c begins as zeros, and may be asked for again. */
void claim_ask(struct claim *c);
void claim_free(struct claim *c);
/* Returns a revision that no acknowledged write is beyond. */
uint64_t claim_ask_revision(void);

#endif
