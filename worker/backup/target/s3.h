#ifndef WORKER_BACKUP_TARGET_S3_H
#define WORKER_BACKUP_TARGET_S3_H

#include "common/conf/s3_profile.h"
#include "worker/backup/target/target.h"

/* A target in a bucket of S3. Takes the profile. */
struct target *s3_target_new(const char *url, struct s3_profile *profile);
/* Lets the next request use this file for s3_profile_read(), if it is valid. Any thread may call it, with any kind of target. */
void s3_target_renew(struct target *t, struct bytes credentials);

#endif
