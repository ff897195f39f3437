#ifndef WORKER_CONSENSUS_ADMIN_RESET_H
#define WORKER_CONSENSUS_ADMIN_RESET_H

#include "common/os/loop.h"
#include "worker/replica/replica.h"

/*
 * Carries out the note of --reset-access (worker/replica/datadir/admin_note.h), as a client of the replica:
 *
 * 1. It reads until the cluster answers. Until then, the note outlives any restart.
 * 2. It removes the note, on a lane.
 * 3. It writes the principal, and repeats that under one Idempotency-Key.
 *
 * A crash between the last two steps loses the reset, and the operator repeats it. In the other order, a crash would leave a
 * note that brings its token back after that was revoked.
 */
struct admin_reset;

#define ADMIN_RESET_CLIENT 1 /* no HTTP worker has such a low client number */

/* Reads the note, so call it during the start. Returns NULL if there is none. The result lives as long as the process. */
struct admin_reset *admin_reset_start(struct loop *loop, struct disk *d, struct replica *r);
/* Takes the replica's answers to ADMIN_RESET_CLIENT. */
void admin_reset_answer(struct admin_reset *a, const struct ipc_answer *answer);
/* The node is stopping: leaves the note to the next start, if it is still there. Accepts NULL. */
void admin_reset_stop(struct admin_reset *a);

#endif
