#ifndef WORKER_REPLICA_BASE_LIES_H
#define WORKER_REPLICA_BASE_LIES_H

#include "worker/replica/base/context.h"

/*
 * Finds lies: messages that no correct node sends, whatever its version and however far either side lags
 * (docs/decisions/0027). A message is checked before it has any effect. The checks that need the log are in
 * worker/raft/lies.c, and are called from here.
 *
 * The lies_in_* functions change nothing. They return the reason in static memory, or NULL if they find no lie.
 */

/* Any frame. A frame that can't be decoded passes, and so does the content of a raft message. */
const char *lies_in_frame(const struct replica *r, uint64_t from, struct bytes frame);
const char *lies_in_raft(const struct replica *r, uint64_t from, const struct raft_message *m);
/* A complete image, before raft_install(). */
const char *lies_in_image(const struct replica *r, const struct raft_image *image);

/* Counts and logs a lie, which the caller drops. `what` is the name of the message. */
void lies_refuse(struct replica *r, uint64_t from, const char *what, const char *why);
/* Logs a message that the caller drops although a correct node may have sent it. */
void lies_doubt(struct replica *r, uint64_t from, const char *what, const char *why);

#endif
