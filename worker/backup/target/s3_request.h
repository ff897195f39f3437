#ifndef WORKER_BACKUP_TARGET_S3_REQUEST_H
#define WORKER_BACKUP_TARGET_S3_REQUEST_H

#include <time.h>

#include "common/conf/s3_profile.h"
#include "worker/backup/target/target.h"

/* A request to S3, and how it is spelled and signed (Signature Version 4). */
struct s3_request {
	const char *method;
	/* Not encoded. "" is the bucket. */
	const char *key;
	/* NULL, or canonical: encoded by percent_encode(), with its parameters in the order of their names, each with a '='. */
	const char *query;
	struct bytes body;
	/* If any is given, the answer must have an element at one of these paths of xml_path_is(). */
	const char *results[2];
	/* If set, it gets the answer's body. A retry goes on where that has ended. */
	struct sink sink;
	/* Much work would be lost, so it is tried for longer. */
	bool persists;
	/* It makes an object, or begins an upload in parts. S3 refuses the headers for encryption on other requests. */
	bool creates;
};

struct s3_message {
	struct buf url;
	/* Each is a line. */
	struct buf headers;
};

/* Appends to *out, whose buffers the caller frees. It asks for the bytes from `offset` on. */
void s3_request_spell(const struct s3_request *q, const struct s3_profile *p, const char *bucket,
    uint64_t offset, time_t now, struct s3_message *out);
bool s3_request_has_body(const struct s3_request *q);

#endif
