#ifndef WORKER_CONSENSUS_BACKUP_SCHEDULE_H
#define WORKER_CONSENSUS_BACKUP_SCHEDULE_H

#include "worker/replica/replica.h"
#include "worker/worker.h"

/*
 * Makes the backups of [backup], as a client of the replica. When it is this node's turn:
 *
 * 1. It makes a linearizable read, so that a node that lags or is cut off does not save an old state under a new date.
 * 2. It asks for a backup, and gives credit for one slice at a time.
 * 3. A lane writes the slices and checks the file (backup_files.h). The node does not depend on that lane.
 */
struct backup_schedule;

#define BACKUP_SCHEDULE_CLIENT 2 /* like ADMIN_RESET_CLIENT */

/* The result lives as long as the process. Without [backup] directory it has no thread, and never wakes up. */
struct backup_schedule *backup_schedule_start(struct worker *w, struct replica *r);
/* Takes the replica's answers to BACKUP_SCHEDULE_CLIENT. */
void backup_schedule_answer(struct backup_schedule *s, const struct ipc_answer *a);
/* The configuration has changed. A backup in progress goes on. Accepts NULL. */
void backup_schedule_reload(struct backup_schedule *s);
/* Gives up a backup in progress, without waiting for the disk. Accepts NULL. */
void backup_schedule_stop(struct backup_schedule *s);

#endif
