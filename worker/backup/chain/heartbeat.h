#ifndef WORKER_BACKUP_CHAIN_HEARTBEAT_H
#define WORKER_BACKUP_CHAIN_HEARTBEAT_H

#include "worker/backup/chain/promise.h"
#include "worker/backup/chain/sizes.h"

/*
 * The file HISTORY/heartbeat, which a living cluster rewrites whether it is busy or idle (docs/decisions/0080). It lies outside the folders
 * that are listed, and is not encrypted, because it tells no more than the names do. Both calls block, and their errors are the target's.
 */
struct heartbeat {
	/* The target had all entries up to this one, and no later one was dated at or before its time_ms. That time may lag, or be 0. Index 0:
	 * the history has no heartbeat. With two shippers an older one may follow a newer one, but each is true. */
	struct backup_point complete;
	/* These two tell one heartbeat from the next, whatever the clocks say. */
	uint64_t shipper, sequence;
	uint64_t period_ms; /* after which the next one is due */
	uint64_t written_ms; /* as the name of a file would have had it */
	struct backup_promise promise; /* zeros from version 0.11 */
	struct written_sizes sizes; /* none before version 0.14 */
};

struct chain_text heartbeat_name(struct backup_history h);
/* A missing file is no error. That and any error give zeros. ERR_DAMAGED: it is cut, changed, or another history's. */
enum err heartbeat_read(const struct inventory *v, struct heartbeat *out);
enum err heartbeat_write(const struct inventory *v, const struct heartbeat *h);
/* Says whether there is one that shippers have kept up to this end of the files. Those of earlier versions write none. */
bool heartbeat_counts(const struct heartbeat *h, struct backup_point newest);
/* Appends for people how old it is, or that there is none, as a clause that begins with "which" or "whose". */
void heartbeat_describe(const struct heartbeat *h, uint64_t now_ms, struct buf *to);

#endif
