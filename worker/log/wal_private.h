#ifndef WORKER_LOG_WAL_PRIVATE_H
#define WORKER_LOG_WAL_PRIVATE_H

#include <stdatomic.h>

#include "worker/log/wal.h"
#include "worker/log/wal_format.h"

/* The log as its own files see it. Each of them has a header for its part. */

#define WAL_FILL_STEP (256 * 1024)
/* Larger batches are split; only a single entry can make a batch larger. */
#define WAL_BATCH_MOST (4 * 1024 * 1024)
/* The greatest distance between two points of the index: finding an entry reads at most this much. */
#define WAL_POINT_BYTES (16 * 1024)

struct wal_segment {
	struct wal_head head;
	uint32_t seed;
	uint64_t end; /* of the last valid batch */
	uint64_t bytes; /* the file's size */
	struct disk_file *file;
};

/* Where to start reading for the entries from `index` up to the next point. */
struct wal_point {
	uint64_t index;
	uint64_t offset; /* of the record of the entry `index` */
	uint32_t segment; /* a place in wal.segments */
	uint32_t chain; /* the CRC from which that record continues */
	uint32_t left; /* bytes from there to the end of its batch */
};

/* A segment that was dropped, and whose file still exists. */
struct wal_gone {
	struct wal_gone *next;
	uint64_t number, bytes;
	struct disk_file *file;
};

struct wal {
	struct wal_options o;

	struct wal_segment *segments; /* the last one is appended to */
	size_t segment_count;

	struct wal_point *points; /* rising in index */
	size_t point_count, point_cap;

	struct raft_hard hard;
	struct raft_pos base, last;
	uint64_t last_time_ms;

	uint32_t chain; /* at the end of the last segment */
	uint64_t synced; /* the last segment is synced up to here */
	uint64_t bytes_a_sync; /* a moving average */
	uint64_t limit; /* where the last segment should end */
	bool clean; /* the log itself says that all of it is synced, so wal_mark_clean() has nothing to do */
	struct buf out; /* the batch that is being built */
	struct buf in; /* what wal_read() has read */

	/* The next segment, which two lanes share. A lane that sets `filling` may use the next three members until it
	 * clears it. A lane that finds it set does without the file, because the log lane must never wait. */
	atomic_bool filling;
	struct disk_file *next; /* NULL: not begun */
	uint64_t next_bytes;
	uint64_t next_was; /* the number of the segment whose file it has; 0: the file is new */
	_Atomic enum wal_spare spare;

	/* The log lane adds to the front of `gone`. The sweep takes the whole list and removes its files one by one. */
	_Atomic(struct wal_gone *) gone;
	struct wal_gone *sweeping;
	atomic_uint_least64_t begins; /* the first segment after the last compaction; 0: there was none */
	uint64_t written_begins; /* as the sweep has last put it into the file `begins` */

	atomic_uint_least64_t purged_below; /* wal_roll(): the files of earlier segments are not used again */
	atomic_uint_least64_t disk_bytes;
};

/* Makes the struct only; nothing is on disk yet. */
struct wal *wal_new(const struct wal_options *o);

#endif
