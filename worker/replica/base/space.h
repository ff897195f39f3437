#ifndef WORKER_REPLICA_BASE_SPACE_H
#define WORKER_REPLICA_BASE_SPACE_H

#include "worker/replica/base/context.h"

/*
 * Watches the free space on the data directory's filesystem (docs/decisions/0009). A lane of its own checks it once a
 * second, ten times as often when space is short, and after many writes. The result is an enum raft_space:
 *
 * 	condition				result
 * 	free < `full`				SHORT: no more writes; the ballast is used for work in progress
 * 	ballast and free < `spent`		NONE: nothing new is accepted; the rest is for finishing
 * 	free >= `again`, ballast complete	ENOUGH
 */
struct space_marks {
	uint64_t full; /* two segments of the log and one checkpoint of the state */
	uint64_t again; /* a quarter more, so that the state doesn't change back and forth */
	/* What a start may need: a segment, and a file of the state's own log, which recovery fills up. */
	uint64_t spent;
	/* `spent` and a checkpoint: what may be in progress when the last free byte is used */
	uint64_t ballast;
	uint64_t window_least; /* of space_window_default(), if that much is spare */
};

/* How much the state may write between two checkpoints, which is also the size of its own log files: the segment
 * size, but between 4 and 64 MiB. */
uint64_t space_checkpoint_bytes(uint64_t segment_bytes);
struct space_marks space_marks(uint64_t segment_bytes);
enum raft_space space_judge(const struct space_marks *m, enum raft_space was, struct ballast_space seen);

/* What new entries may take. */
struct space_room {
	uint64_t
	    to_add; /* reaches a little below the mark, so that a node whose keys fill its disk becomes SHORT */
	uint64_t to_free; /* for writes that add nothing: most of the reserve, but never what a start needs */
};
struct space_room space_room(const struct space_marks *m, enum raft_space left, struct ballast_space seen);
/* Returns the room for one delete (kv_command). It stays the same on a full disk, so a limit that a client was told goes on to
 * work. It shrinks only when the reserve is nearly used up. */
uint64_t space_for_delete(const struct space_marks *m, struct space_room room);

/* The result of the last check. */
struct space_view {
	uint64_t looks; /* counts the checks */
	uint64_t index; /* that was applied when it began */
	bool is_paused; /* a committed entry does not fit. The node then counts as SHORT, and has no room */
	struct space_room room;
	enum raft_space left;
	struct space_marks marks;
	struct ballast_space seen;
};

void space_init(struct replica *r);
/* Checks for the first time; blocks. ERR_IO. */
enum err space_look(struct replica *r);
void space_start(struct replica *r);
const struct space_view *space_of(const struct replica *r);
/* Is there space for what only the window needs? That gives way long before it could make the node refuse writes. */
bool space_has_plenty(const struct replica *r);
/* Is there less than plenty, or does an entry wait for space? */
bool space_is_scarce(const struct replica *r);
/* Is the disk full, and is less left for deletes than so many checkpoints take? */
bool space_has_less_reserve(const struct replica *r, unsigned checkpoints);
/* What `[window] disk = 0` stands for, beside so many free bytes, if the window has `used` bytes. */
uint64_t space_window_default(const struct space_marks *m, uint64_t free, uint64_t used);
/* Returns what the window may take now in retired value files and in its archive, if it has `used` bytes of them. */
uint64_t space_for_window(const struct replica *r, uint64_t used);
/* Call it once a turn. Takes over the result of a check, and begins the next when it is due. */
void space_turn(struct replica *r);
struct instant space_deadline(const struct replica *r);
/* Lets the next check come as soon as on a full disk. */
void space_look_soon(struct replica *r);
/* Reserves space for an entry that is to be applied, if `spare` bytes stay free or in the ballast. False: ask again after the
 * next check. */
bool space_reserve(struct replica *r, uint64_t bytes, uint64_t spare);
/* Would that succeed? */
bool space_fits(const struct replica *r, uint64_t bytes, uint64_t spare);
/* Entries with this much reserved space have been applied. The next check will see what they really took. */
void space_settle(struct replica *r, uint64_t bytes);
/* The entry that did not fit is not going to be applied. */
void space_unpause(struct replica *r);
/* An image has not fitted into so many free bytes. The node counts as SHORT until it has clearly more, or until that time. */
void space_call_too_little(struct replica *r, uint64_t free, struct instant until);
/* This many bytes were written to the log, by a rebuild of the state, or by the collector. */
void space_written(struct replica *r, uint64_t bytes);

#endif
