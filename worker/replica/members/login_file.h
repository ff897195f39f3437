#ifndef WORKER_REPLICA_MEMBERS_LOGIN_FILE_H
#define WORKER_REPLICA_MEMBERS_LOGIN_FILE_H

#include "worker/replica/base/context.h"
#include "worker/replica/base/work.h"
#include "worker/replica/members/login_ring.h"

/*
 * Some clients never log in twice, so their tokens must outlast a restart of all members. A node that has an [access] login_key_file
 * therefore keeps its keys in a file of its data directory (docs/decisions/0101). Any other node keeps none there. Zeroed memory is ready.
 */
#define LOGIN_FILE "login-keys"

struct login_file {
	struct work work;
	struct login_ring saved; /* empty: there is no file */
	bool is_stale; /* a file may be there that has something else */
	bool is_busy; /* the lane has the next three */
	struct login_ring next;
	uint64_t cluster;
	enum err error;
	struct instant retry_at;
};

/* Blocks. Sets `saved`, if the file is sound, and was written for this cluster and this key file. */
void login_file_read(struct replica *r, struct login_file *f);
/* Makes the file follow the ring, on the maintenance lane. A failure is tried again, and does not stop the node. */
void login_file_turn(struct replica *r, struct login_file *f, const struct login_ring *ring);
struct instant login_file_deadline(const struct replica *r, const struct login_file *f);

#endif
