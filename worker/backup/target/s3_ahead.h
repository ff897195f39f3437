#ifndef WORKER_BACKUP_TARGET_S3_AHEAD_H
#define WORKER_BACKUP_TARGET_S3_AHEAD_H

#include "common/clock.h"
#include "worker/backup/target/s3_client.h"

/*
 * Reads of files, of which the announced ones are fetched early, into at most 16 MiB. An early fetch has one attempt, and nobody sees its
 * error, because the ordinary read follows. Few run at once at first. Their number grows with each read, and shrinks when the server fails.
 */
struct s3_ahead {
	struct s3_client *client;
	/* In the order of their announcements. */
	struct s3_fetch *fetches[TARGET_AHEAD];
	size_t count;
	/* How many may run at once, in quarters. */
	int allowance;
	struct instant grows_from;
};

void s3_ahead_init(struct s3_ahead *a, struct s3_client *c);
void s3_ahead_fini(struct s3_ahead *a);
/* These are announce() and read() of target.h. */
void s3_ahead_announce(struct s3_ahead *a, const char *key, uint64_t size);
enum err s3_ahead_read(struct s3_ahead *a, const char *key, struct sink to);

#endif
