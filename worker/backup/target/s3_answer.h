#ifndef WORKER_BACKUP_TARGET_S3_ANSWER_H
#define WORKER_BACKUP_TARGET_S3_ANSWER_H

#include "worker/backup/target/s3_request.h"

/* What S3 has answered, and what that means. Begin with zeros. */
struct s3_answer {
	long status;
	struct buf body;
	/* The headers ETag, x-amz-bucket-region and Location. */
	struct buf etag, region, location;
	/* After a failure: its reason, whether another attempt may succeed, and whether other keys may help. */
	struct buf why;
	bool may_pass, refuses_keys;
};

/* Returns an error of target.h, and sets the last three fields. The reason has neither the secret nor the token of the profile. */
enum err s3_answer_judge(
    struct s3_answer *a, const struct s3_request *q, const struct s3_profile *p, const char *bucket);
/* Leaves zeros. */
void s3_answer_fini(struct s3_answer *a);

#endif
