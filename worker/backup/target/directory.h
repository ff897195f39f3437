#ifndef WORKER_BACKUP_TARGET_DIRECTORY_H
#define WORKER_BACKUP_TARGET_DIRECTORY_H

#include "worker/backup/target/target.h"

/* A target in a directory, which several machines may share. It never makes the root, whose absence may be a missing mount. */
struct target *directory_target_new(const char *root, uint64_t reserve);

#endif
