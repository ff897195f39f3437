#ifndef WORKER_CONSENSUS_BACKUP_LINK_H
#define WORKER_CONSENSUS_BACKUP_LINK_H

#include "worker/replica/replica.h"
#include "worker/worker.h"

/* Connects the backup worker with the replica and with the schedule of backups, once the node has a [backup] target or directory.
 * It lives as long as the process. */
struct backup_link;

#define BACKUP_LINK_CLIENT 2 /* like ADMIN_RESET_CLIENT */

struct backup_link *backup_link_start(struct worker *w, struct replica *r);
/* These two accept NULL. */
void backup_link_reload(struct backup_link *l);
void backup_link_stop(struct backup_link *l);
void backup_link_answer(struct backup_link *l, const struct ipc_answer *a);

#endif
