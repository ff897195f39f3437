#ifndef WORKER_BACKUP_TARGET_OPEN_H
#define WORKER_BACKUP_TARGET_OPEN_H

#include "worker/backup/target/credential_source.h"

/* Returns the target of a URL (target_url.h), without a look at it or at its credentials. It borrows those, which were made for that
 * URL. A directory leaves `reserve` bytes of its filesystem free. For a wrong URL it returns NULL, and appends a sentence to *why. */
struct target *target_open(
    const char *url, struct credential_source *credentials, uint64_t reserve, struct buf *why);

#endif
