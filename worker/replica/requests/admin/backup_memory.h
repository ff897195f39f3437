#ifndef WORKER_REPLICA_REQUESTS_ADMIN_BACKUP_MEMORY_H
#define WORKER_REPLICA_REQUESTS_ADMIN_BACKUP_MEMORY_H

#include "worker/replica/base/context.h"

/* The leader records in the state that a member makes backups, once r->seen_backup says so (docs/decisions/0110). */
void backup_memory_init(struct replica *r);

/* Call it once a turn, before raft runs. */
void backup_memory_turn(struct replica *r);

#endif
