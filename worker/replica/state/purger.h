#ifndef WORKER_REPLICA_STATE_PURGER_H
#define WORKER_REPLICA_STATE_PURGER_H

#include "worker/replica/base/context.h"

/*
 * Takes the compacted values out of all files of this node, while it serves (docs/decisions/0064). A purge has one phase for
 * each kind of file: the window (retention.h), the value files (value_purge.h), the table (rebuild.h) and the raft log
 * (log_purge.h). Nothing about it is stored, so a restart ends it.
 */
void purger_init(struct replica *r);
void purger_fini(struct replica *r);

/* Asks for a purge, after the one that may be running. It waits for the entries that the log has now, and does nothing if those
 * bring no new compaction. */
void purger_ask(struct replica *r);

struct purger_view {
	uint64_t purged; /* no file has a value that revisions up to this one have replaced */
	const char *doing; /* static; NULL: no purge is running */
	uint64_t done, total; /* bytes of that; a total of 0 is not known */
	const char *failure; /* of the last purge, as a sentence; borrowed; NULL: it has not failed */
};
struct purger_view purger_view(const struct replica *r);

/* Call it once a turn, before compaction_turn() and rebuild_turn(). `receives`: an image is arriving. */
void purger_turn(struct replica *r, bool receives);
struct instant purger_deadline(const struct replica *r);

#endif
