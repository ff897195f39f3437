#ifndef WORKER_BACKUP_TARGET_DIRECTORY_H
#define WORKER_BACKUP_TARGET_DIRECTORY_H

#include "worker/backup/target/target.h"

/* A target in a directory, which several machines may share. It never makes the root, whose absence may be a missing mount. */
struct target *directory_target_new(const char *root, uint64_t reserve);
/* Appends to a file in `root`, also for scheduled backups. Leaves `why` to the caller. ERR_FULL: less than *reserve would stay
 * free, which it lowers on a small filesystem and raises by t->spared_bytes. ERR_IO: see errno. */
enum err directory_append(struct target *t, const char *root, int fd, struct bytes piece, uint64_t *reserve);

#endif
