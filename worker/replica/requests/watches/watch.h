#ifndef WORKER_REPLICA_REQUESTS_WATCHES_WATCH_H
#define WORKER_REPLICA_REQUESTS_WATCHES_WATCH_H

#include "worker/replica/base/context.h"
#include "worker/kv/history/feed.h"

/*
 * Watches: streams of the changes of keys (docs/decisions/0031). A watch is a position and nothing more; no event is queued
 * for it. While it keeps up, it is live, and gets its events as they are applied. Otherwise it is behind, and gets them by
 * ordinary reads of the window, one piece at a time, as its credit allows.
 *
 * The request's operation is a kv_watch. The result of every answer is a kv_events:
 *
 * - The first has no events, and names the position at which the stream begins. It comes after a read of the request's
 *   level, or at once if the loop knows the result or the watch has WATCH_RESUMED. Its `floor` is the revision of the last compaction.
 *   A request with `begun_at` gets no such answer.
 * - A later one without events is a progress mark. Its `part` is 0. One that is `requested` is not below the revision that this
 *   node had when it got the MARK.
 *
 * Only an error ends the stream. ERR_COMPACTED has a `floor`, and means that the client must read its keys again. After any
 * other error the client can resume from its position, on any node.
 */
void watches_init(struct replica *r);
void watches_fini(struct replica *r);

/* Takes a request, which is answered in later turns. Copies. ERR_BAD_REQUEST: it is malformed. */
enum err watches_ask(struct replica *r, uint32_t client, const struct ipc_request *q);
/* For replica_watch_revision(). */
uint64_t watches_open_revision(const struct replica *r);
/* For MARK (common/ipc/ipc.def). A message for a watch that has ended is ignored. */
void watches_mark(struct replica *r, uint32_t client, uint64_t id);
size_t watches_count(const struct replica *r);
/* The answer streams of watches and of their groups. */
size_t watches_count_streams(const struct replica *r);
/* Does one of them want replaced records? */
bool watches_want_previous(const struct replica *r);

/* Call it whenever r->meta has been updated, with the changes that led there. If the feed lacks some, as after an image, the
 * watches look for them in the window. */
void watches_feed(struct replica *r, const struct feed *f);
/* Call it when the principals have changed, before watches_feed(). Ends the watches that are no longer granted. */
void watches_recheck(struct replica *r);
/* Sends a progress mark to every watch that can take one, and then drops all watches without an answer. */
void watches_suspend(struct replica *r);

/* Call it once a turn, before requests are routed. */
void watches_turn(struct replica *r);
struct instant watches_deadline(const struct replica *r);

#endif
