#ifndef WORKER_REPLICA_LOG_READERS_H
#define WORKER_REPLICA_LOG_READERS_H

#include <sys/queue.h>

#include "worker/replica/base/context.h"

/*
 * A *reader* follows the committed log at its own pace (docs/decisions/0067). It receives each entry once and in order, and only
 * when it asks, so a slow reader costs no memory. Compaction keeps the entries that a reader has not received, but only within
 * a budget. A reader whose next entry has left the log is *dropped*; it never slows writes.
 *
 * For example, a reader opens at 5 while 9 is committed and the log ends at 11. It asks, and receives 5 to 9. It asks again, and
 * receives 10 and 11 when those are committed. Then it stops asking. The log grows until compaction must remove the segment with
 * entry 12, and dropped() is called.
 *
 * Nothing about a reader is stored. Its owner remembers the position, and opens it again after a start.
 */
struct log_reader {
	/* The next entries, at least one; borrowed for the call. `next` is behind them already. May call all functions below. */
	void (*receive)(
	    struct replica *r, struct log_reader *reader, const struct entry *entries, size_t count);
	/* The log has lost `next`: the reader was too slow, or an image has replaced the log. The reader is closed already. */
	void (*dropped)(struct replica *r, struct log_reader *reader);
	/* The owner may only read the rest. */
	uint64_t next; /* the first index that it has not received */
	size_t wanted_bytes; /* 0: it has not asked since it last received entries */
	/* On the log lane for this reader; NULL: none. If set, `wanted_bytes` is not 0. */
	struct log_read *read;
	LIST_ENTRY(log_reader) link;
};

/* Readers that are still open when the replica closes get no call. */
void readers_init(struct replica *r);

/* Borrows the reader, whose two functions are set, until it is closed or dropped. `next` may be beyond the end of the log. Returns
 * false if it is before compaction_first_kept(). Needs a node with a log. */
bool log_reader_open(struct replica *r, struct log_reader *reader, uint64_t next);
/* Asks for one call of receive(), with entries of about this size. It comes in a later turn, when `next` is committed. */
void log_reader_want(struct log_reader *reader, size_t bytes);
/* The reader gets no further call, and may be freed at once. */
void log_reader_close(struct log_reader *reader);

/* Call it once a turn, after raft has run. */
void readers_turn(struct replica *r);
bool readers_exist(const struct replica *r);

#endif
