#ifndef WORKER_REPLICA_STATE_REBUILD_H
#define WORKER_REPLICA_STATE_REBUILD_H

#include "worker/replica/base/context.h"

/*
 * Rebuilds a state that has no record numbers or no value files, while the node serves (docs/decisions/0030 and
 * docs/decisions/0049). The state lane reads
 * batches (worker/kv/image/mirror.h), and the image lane writes them into a new table, in turns. The state lane writes the
 * last batch itself, verifies the table and puts it in force. r->table changes then; r->kv stays.
 *
 * The same copy *defragments* a state whose free pages fill the disk. Its value files are then linked, and not copied. A purge
 * (purger.h) *demands* it, because the new table has nothing of the records that are gone.
 *
 * Until then nothing depends on the new table. An attempt that fails is dropped, and repeated later.
 */
void rebuild_init(struct replica *r);
/* Call it when the state is open, before any lane has work. */
void rebuild_start(struct replica *r);
/* Call it after the lanes have ended, and before the state is closed. */
void rebuild_fini(struct replica *r);

/* Call it once a turn. `receives`: an image is arriving, which ends an attempt. */
void rebuild_turn(struct replica *r, bool receives);
struct instant rebuild_deadline(const struct replica *r);
/* Asks for a new table, whatever the state of the present one, or takes that back. A demand ends when an attempt succeeds or fails. */
void rebuild_demand(struct replica *r, bool is_demanded);

struct rebuild_view {
	uint64_t done, total; /* bytes of the running attempt; the total is an estimate */
	const char *failure; /* why the last demand has failed; borrowed; NULL: it has not */
};
struct rebuild_view rebuild_view(const struct replica *r);

/* May the state still be of an earlier layout? */
bool rebuild_is_pending(const struct replica *r);
/* Is the new table being put in force? No image may begin meanwhile: the table could replace it on disk. */
bool rebuild_is_switching(const struct replica *r);

#endif
