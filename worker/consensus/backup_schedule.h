#ifndef WORKER_CONSENSUS_BACKUP_SCHEDULE_H
#define WORKER_CONSENSUS_BACKUP_SCHEDULE_H

#include "worker/replica/replica.h"
#include "worker/worker.h"

/*
 * Decides when this node makes a scheduled backup, and orders it from the backup worker (worker/backup/scheduled/saver.h). It keeps
 * the metrics and the pause after a failure, so these outlast that worker. It touches no file.
 */
struct backup_schedule;

/* The result lives as long as the process. Without [backup] directory it never wakes up. */
struct backup_schedule *backup_schedule_start(struct worker *w, struct replica *r);
/* The configuration has changed. A backup in progress goes on. */
void backup_schedule_reload(struct backup_schedule *s);
void backup_schedule_stop(struct backup_schedule *s);

/* The backup worker has sent SAVER over `ipc`, has sent SAVED, or has gone. */
void backup_schedule_on_saver(struct backup_schedule *s, struct ipc *ipc);
void backup_schedule_on_saved(struct backup_schedule *s, const struct ipc_saved *m);
void backup_schedule_on_gone(struct backup_schedule *s);

#endif
