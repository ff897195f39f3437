#ifndef WORKER_BACKUP_TARGET_S3_LIST_H
#define WORKER_BACKUP_TARGET_S3_LIST_H

#include "worker/backup/target/s3_client.h"

/* These are list() and list_deleted() of target.h. The prefix of the keys is empty, or has a slash at its end. */
enum err s3_list_files(struct s3_client *c, const char *prefix, const struct target_listing *listing);
enum err s3_list_deleted(struct s3_client *c, const char *prefix, const struct target_listing *listing);

#endif
