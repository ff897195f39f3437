#ifndef WORKER_BACKUP_TARGET_S3_UPLOAD_H
#define WORKER_BACKUP_TARGET_S3_UPLOAD_H

#include "worker/backup/target/s3_client.h"

#define S3_PARTS_MAX 10000

/*
 * Writes one file after the other, in parts if it is large. Cloudflare's R2 demands that the parts are equal, and the size of a file is not
 * known beforehand. So a file with too many parts fails, and later files get larger ones. Set the first two fields, and the rest to zeros.
 */
struct s3_upload {
	struct s3_client *client;
	size_t part_bytes;
	/* Of the file that is being written: */
	char *key;
	struct buf unsent;
	/* "uploadId=...". It is empty until there is a whole part. */
	struct buf id;
	/* The XML that completes it. */
	struct buf parts;
	unsigned part_count;
};

/* These are the operations of target.h. The first takes the key. */
void s3_upload_begin(struct s3_upload *u, char *key);
enum err s3_upload_append(struct s3_upload *u, struct bytes piece);
enum err s3_upload_finish(struct s3_upload *u);
void s3_upload_abandon(struct s3_upload *u);

#endif
