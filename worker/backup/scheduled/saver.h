#ifndef WORKER_BACKUP_SCHEDULED_SAVER_H
#define WORKER_BACKUP_SCHEDULED_SAVER_H

#include "worker/backup/shipper.h"
#include "worker/worker.h"

/*
 * Makes a scheduled backup when the consensus worker orders one (worker/consensus/backup_schedule.h). That is a base without an
 * envelope. It has a shipment of its own, so a directory that hangs and a target that hangs do not hold up each other's lane.
 */
struct saver;

/* Borrows all three, but uses no target of `env`. It lives as long as the process. */
struct saver *saver_new(struct worker *w, const struct shipper_env *env, struct ipc *consensus);

void saver_on_order(struct saver *s, const struct ipc_save *m);
void saver_on_answer(struct saver *s, const struct ipc_answer *a);
/* The consensus worker has come or gone. Gives up its order. */
void saver_reset(struct saver *s);
void saver_reload(struct saver *s);
/* While a base waits for the scan, the saver has less patience with its directory. */
void saver_set_awaited(struct saver *s, bool is_awaited);
/* Gives up a backup in progress. It has stopped when the partial file is removed, or after a second. */
void saver_stop(struct saver *s);
bool saver_has_stopped(const struct saver *s);

#endif
