#ifndef WORKER_BACKUP_TARGET_S3_CLIENT_H
#define WORKER_BACKUP_TARGET_S3_CLIENT_H

#include "worker/backup/target/credential_source.h"
#include "worker/backup/target/s3_answer.h"

/* Requests to one bucket, by libcurl. They share their connections, and get on only during the calls below. */
struct s3_client {
	struct target *target; /* gets errors and progress */
	char *bucket;
	struct credential_source *credentials;
	void *multi;
	/* The time spent waiting for the server. It measures silence, so that a busy or idle caller causes none. */
	int64_t waited_ns;
	struct s3_answer answer; /* the last one of s3_send() */
};

/* Borrows the credentials. */
void s3_client_init(
    struct s3_client *c, struct target *t, struct bytes bucket, struct credential_source *credentials);
/* No exchange may be running. */
void s3_client_fini(struct s3_client *c);
/* Waits for the answer, and tries again after a failure that may pass. */
enum err s3_send(struct s3_client *c, const struct s3_request *q);

/* A request that runs beside others. Set the first two fields, and the rest to zeros. It must not move. It changes target->why only if there are no keys. */
struct s3_exchange {
	struct s3_client *client;
	const struct s3_request *request;
	/* The bytes that the sink has got in all attempts, and the ETag of their file. */
	uint64_t delivered;
	struct buf version;
	/* Of one attempt: */
	struct s3_profile *profile;
	struct s3_transfer *transfer; /* NULL once it has ended */
	enum err e;
	bool was_silent;
	struct s3_answer answer;
};

/* Begins an attempt, which may also end at once. */
void s3_exchange_begin(struct s3_exchange *x);
/* Breaks it off if it runs. */
void s3_exchange_fini(struct s3_exchange *x);
/* Lets all exchanges get on. With `waits` it first waits for news, but no longer than a fraction of a second. */
void s3_client_turn(struct s3_client *c, bool waits);

#endif
