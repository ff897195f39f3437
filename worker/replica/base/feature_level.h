#ifndef WORKER_REPLICA_BASE_FEATURE_LEVEL_H
#define WORKER_REPLICA_BASE_FEATURE_LEVEL_H

#include "worker/replica/base/context.h"

/*
 * Feature levels (worker/kv/format/feature.h). A node that meets an entry or a state that its version doesn't know stops,
 * and tells the operator what to do. It never skips it.
 */

/* ERR_VERSION (logged) if this program doesn't know a state of this level. */
enum err level_check_state(const struct replica *r, unsigned level);
/* Checks entries that the leader has sent. If this version doesn't know one of them, stops the node and returns
 * false. */
bool level_knows(struct replica *r, const struct entries *list);
/* Checks entries in this node's log. ERR_VERSION (logged) if this version doesn't know one of them. */
enum err level_check_log(const struct replica *r, const struct entries *list);
/* Stops the node: it must install an image whose state this version doesn't know. */
void level_stop_at_image(struct replica *r, const char *why);

/* The level of the last configuration in the log. */
unsigned level_now(const struct replica *r);
/* Does the operation need a higher level than the cluster has? */
bool level_lacks(const struct replica *r, struct bytes txn);
/* Has this node said that its version doesn't know the level? It would drop a request that needs it. */
bool level_is_beyond(const struct replica *r, uint64_t incarnation, unsigned level);
/* The highest level that a member knows, as far as this node has been told. */
unsigned level_announced(const struct replica *r, const struct raft_member *m);
/* Appends, as part of a sentence, which members have not announced that they know this level. */
void level_put_missing(const struct replica *r, unsigned level, struct buf *out);
/* Explains why an operation that needs this level is refused; the caller frees the text. */
char *level_refusal(const struct replica *r, unsigned needed);

#endif
