#ifndef WORKER_REPLICA_STATE_STATE_H
#define WORKER_REPLICA_STATE_STATE_H

#include "worker/replica/state/applier.h"
#include "worker/replica/state/backfill_step.h"
#include "worker/replica/state/marks.h"
#include "worker/replica/state/purger.h"
#include "worker/replica/state/quota_gauges.h"
#include "worker/replica/state/read_batch.h"
#include "worker/replica/state/scan.h"
#include "worker/replica/state/survey.h"

/*
 * The state of a replica: the state machine, its lane, and its upkeep (docs/decisions/0067). The rest of the replica includes only
 * this header, and never sees the state machine. It asks for work by the headers above, and gets the results on the loop.
 */

/* --- in the order of a replica's life --- */

void state_init(struct replica *r);
/* Opens the table and the state machine, and sets r->meta. Blocks. Errors are the table's. */
enum err state_open(struct replica *r);
/* These two block, and may be called only while the lane has no work. The caller owns the copy. */
struct principals *state_copy_principals(const struct replica *r);
enum err state_read_members(const struct replica *r, uint64_t *index, struct buf *members);
/* Loads the window. Call it when the log is open, and the marks are final. */
enum err state_open_window(struct replica *r);
/* Starts the lane. */
void state_start(struct replica *r);
/* Waits for the lane, and commits what it has applied. Call it when all other lanes have ended. */
void state_stop(struct replica *r);
/* Frees the work that was not taken over. Call it after state_stop(), and before any part is freed. */
void state_drop_work(struct replica *r);
/* Closes the state machine and the table, too. */
void state_fini(struct replica *r);

/* --- in the order of a turn --- */

/* Hands the results of the lane to those who asked for them. */
void state_take_over(struct replica *r);
/* Begins the chores that are due, and goes on with a purge or a rebuild. `receives`: an image is arriving. */
void state_begin_turn(struct replica *r, bool receives);
/* Submits background work. Call it after the entries and reads of this turn, so that those go first. */
void state_end_turn(struct replica *r);
struct instant state_deadline(const struct replica *r);

/* Asks for a checkpoint. How soon it comes depends on the volume applied and on the log's length. Needs a node with a log. */
void state_want_checkpoint(struct replica *r);

/* Has kv_spare() called before any later entry is applied, and again for each state that an image brings. */
void state_spare(struct replica *r, uint64_t revision);

/* --- facts --- */

/* The number of works that were submitted to the lane and not taken over yet. */
size_t state_work_count(const struct replica *r);
/* May the state still be of an earlier layout, which a rebuild will replace? */
bool state_awaits_rebuild(const struct replica *r);
/* Is a rebuilt table being put in force? No image may begin meanwhile: the table could replace it on disk. */
bool state_is_switching(const struct replica *r);

#endif
