#ifndef WORKER_REPLICA_REQUESTS_PASSING_LAG_H
#define WORKER_REPLICA_REQUESTS_PASSING_LAG_H

#include "worker/replica/base/context.h"

/*
 * Tells whether this member's state is too far behind to answer from, even for a stale read. Such a member passes its requests on
 * (relay.h). A member that is merely slow or cut off does not lag. A full follower gets no entries, so it keeps asking for a read
 * index, to learn whether it misses any.
 */
enum lag {
	LAG_NONE,
	LAG_NEW, /* it has never been current, so its state may be empty or have only the first entries */
	LAG_FROZEN, /* its disk is full, and it does not get or cannot apply entries that are committed */
};

void lag_init(struct replica *r);
/* Call it when r->raft has been made. */
void lag_open(struct replica *r);

/* LAG_NONE without a cluster. */
enum lag lag_now(const struct replica *r);
/* The same, but LAG_NONE unless the lag has lasted for a while. */
enum lag lag_lasting(const struct replica *r);
/* Will a full disk keep the state from reaching this committed index? */
bool lag_blocks(const struct replica *r, uint64_t index);
/* Has this follower long heard its leader without any progress, as when its disk hangs or its messages are lost? Clients that
 * wait for changes must then go elsewhere. It is no lag, because the node may be unable to pass requests on (docs/decisions/0081). */
bool lag_is_stuck(const struct replica *r);

/* The leader has sent a heartbeat with this commit index. */
void lag_note_heartbeat(struct replica *r, uint64_t commit, bool receives_image);
/* The leader has sent entries or an image, and has committed this index. */
void lag_note_commit(struct replica *r, uint64_t commit);
/* Call it with each answer of raft_read(), before the requests get that. */
void lag_read_done(struct replica *r, const struct raft_read_done *done);
/* Call it once a turn, before requests are routed. */
void lag_turn(struct replica *r);
struct instant lag_deadline(const struct replica *r);
bool lag_is_on(const struct replica *r);

#endif
