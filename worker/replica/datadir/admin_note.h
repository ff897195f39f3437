#ifndef WORKER_REPLICA_DATADIR_ADMIN_NOTE_H
#define WORKER_REPLICA_DATADIR_ADMIN_NOTE_H

#include "common/os/disk.h"
#include "worker/kv/kv.h"

/* The note that --reset-access leaves for the next start: the principal ADMIN_NAME is to get the token with this digest. */
struct admin_note {
	uint8_t digest[KV_DIGEST_BYTES];
};

#define ADMIN_NOTE "reset-access" /* its name in the data directory */
#define ADMIN_NAME "admin"

/* Both are durable. Writing replaces an earlier note. */
enum err admin_note_write(const struct admin_note *n, struct disk *d);
enum err admin_note_forget(struct disk *d);
/* Errors: those of checked_file_read(), and ERR_VERSION. */
enum err admin_note_read(struct admin_note *out, struct disk *d);

#endif
