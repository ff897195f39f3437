#ifndef WORKER_BACKUP_TARGET_S3_CLIENT_H
#define WORKER_BACKUP_TARGET_S3_CLIENT_H

#include "common/conf/s3_profile.h"
#include "worker/backup/target/target.h"

/*
 * Signed requests to one bucket, with retries.
 *
 * libcurl signs them (Signature Version 4). Version 7.88 signs path and query as they stand, and sends no hash of the body. So
 * the URL must be canonical already: encoded by s3_encode(), with its parameters in the order of their names, each with a '='.
 */
struct s3_client {
	struct target *target; /* gets errors and progress */
	char *bucket;
	struct s3_profile *profile;
	_Atomic(struct s3_profile *) next_profile; /* for the next attempt; or NULL */
	void *curl;
	/* Of the last answer: */
	struct buf body, etag;
};

struct s3_request {
	const char *method;
	const char *key; /* not encoded; "": the bucket */
	const char *query; /* or NULL */
	struct bytes body;
	const char *result; /* the path of an XML element that the answer must have; or NULL */
	struct sink sink; /* if set, it gets the answer's body. A retry goes on where that has ended */
	bool persists; /* much work would be lost, so it is tried for longer */
};

/* Takes the profile. */
void s3_client_init(struct s3_client *c, struct target *t, struct bytes bucket, struct s3_profile *profile);
void s3_client_fini(struct s3_client *c);
enum err s3_send(struct s3_client *c, const struct s3_request *q);
/* Appends the text, and percent-encodes all but unreserved characters and those of `kept`. */
void s3_encode(struct buf *to, const char *text, const char *kept);

#endif
