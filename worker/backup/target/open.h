#ifndef WORKER_BACKUP_TARGET_OPEN_H
#define WORKER_BACKUP_TARGET_OPEN_H

#include "worker/backup/target/target.h"

/* Returns the target of a URL (target_url.h), without a look at it. `credentials` is a file for s3_profile_read(). A directory
 * leaves `reserve` bytes of its filesystem free. On failure it returns NULL, and appends a sentence to *why. */
struct target *target_open(const char *url, struct bytes credentials, uint64_t reserve, struct buf *why);

#endif
