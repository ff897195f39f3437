#ifndef WORKER_BACKUP_TARGET_S3_H
#define WORKER_BACKUP_TARGET_S3_H

#include "worker/backup/target/credential_source.h"

/* A target in a bucket of S3. Borrows the credentials. */
struct target *s3_target_new(const char *url, struct credential_source *credentials);

#endif
