#ifndef WORKER_LOG_WAL_H
#define WORKER_LOG_WAL_H

#include "common/os/disk.h"
#include "worker/raft/entry.h"

/*
 * The Raft log on disk: segments in the directory log/, named %016x.log by number. They are append-only. While syncs
 * are small, zeros are written ahead. Entries and hard state are in one stream, so that one sync covers both. Compaction
 * removes the oldest segments when their entries are no longer needed. wal_format.h describes the bytes, and how
 * recovery tells a torn tail from damage and a compacted segment from a lost one.
 *
 * One thread at a time uses a wal (the log lane), but wal_fill() and wal_sweep() may run at the same time on the
 * maintenance lane. After any error the wal must not be used again, and the node ends. The only exception is
 * ERR_NO_SPACE from wal_fill().
 */
struct wal;

struct wal_options {
	struct disk *disk;
	uint64_t cluster, incarnation; /* in every segment's head; another node's log is ERR_DAMAGED */
	uint64_t segment_bytes; /* 64 MiB in production; at least WAL_SEGMENT_LEAST */
	/* wal_open() calls it while it reads, with the number of bytes read and to read. May be NULL. */
	void (*progress)(void *arg, uint64_t done, uint64_t total);
	void *progress_arg;
};

#define WAL_SEGMENT_LEAST (64 * 1024)

/* A run of entries of one term: it begins at `first` and lasts until the next run or the last entry. */
struct wal_term {
	uint64_t term, first;
};

/* The content of a log that wal_open() has read. The arrays belong to it; wal_found_free() releases them. */
struct wal_found {
	struct raft_hard hard;
	struct raft_pos base; /* before the first entry kept; {0, 0} in a log never compacted or reset */
	struct raft_pos last; /* == base when there are no entries */
	uint64_t last_time_ms;
	struct wal_term *terms; /* of the entries base+1 .. last */
	size_t term_count;
	uint64_t *configs; /* indexes of the ENTRY_CONFIG entries, rising */
	size_t config_count;
	uint64_t truncated_bytes; /* the length of a torn tail, which was logged; 0: there was none */
};
void wal_found_free(struct wal_found *f);

/* Makes a new log with one entry and the hard state {term of first, vote 0}. Durable when it returns. First removes
 * files in log/ that an interrupted creation has left. */
enum err wal_create(const struct wal_options *o, const struct entry *first);
/* Makes a new log without entries, which continues after `base`, whose log time is `time_ms`. */
enum err wal_create_at(
    const struct wal_options *o, struct raft_pos base, uint64_t time_ms, struct raft_hard hard);

/* Opens the log and reports its content. Bytes that may exist only in the page cache are written again and synced, so
 * that the node may rely on them. A torn tail is logged and truncated. ERR_NOT_FOUND: there is no log. ERR_DAMAGED:
 * file, offset and reason are logged, and nothing has changed. ERR_VERSION (logged): a later version wrote it. */
enum err wal_open(struct wal **out, const struct wal_options *o, struct wal_found *found);

/* The position before the log's first entry. Reads only the heads of the segments, and changes nothing. Errors as for wal_open(). */
enum err wal_peek_base(const struct wal_options *o, struct raft_pos *base);

/* Does not sync. Accepts NULL. */
void wal_close(struct wal *w);

/* Writes the hard state if not NULL, then the entries. An entry replaces the one with its index and discards all after
 * that. Durable only after wal_sync(). The entries must be consecutive and follow those that stay (asserted). */
enum err wal_append(struct wal *w, const struct raft_hard *hard, const struct entry *entries, size_t count);

/* Makes everything appended so far durable. */
enum err wal_sync(struct wal *w);

/* Syncs, and records that by an empty batch, unless the log says so already. From then on, damage before this point can't be
 * mistaken for a torn tail. The batch itself is not synced, so it outlasts a power failure only after the next sync. */
enum err wal_mark_clean(struct wal *w);

/* Appends entries from `index` on to *out: at least one, then as many as fit into `bytes_max`. They may not be synced
 * yet. The index must be after the base and not beyond the last entry (asserted). */
enum err wal_read(struct wal *w, uint64_t index, size_t bytes_max, struct entries *out);

/* The position before the first entry that can be read. */
struct raft_pos wal_base(const struct wal *w);

/* Drops the oldest segments while the log takes more than `keep_bytes` and their entries are all at or before `index`.
 * These entries must be committed and no longer needed. The last segment always stays. It does not use the disk: the next
 * wal_sweep() makes this durable, and removes the files. */
enum err wal_compact(struct wal *w, uint64_t index, uint64_t keep_bytes);

/* Begins a new segment after *index, so that wal_compact() can drop all entries so far. Their files are never used again. */
enum err wal_roll(struct wal *w, uint64_t *index);
/* Have all segments from before the last wal_roll() been dropped? They stay if a later entry has replaced the one at its index. */
bool wal_begins_after_roll(const struct wal *w);
/* Call it like wal_sweep(), and after that. Removes the file for the next segment if it has entries from before wal_roll(), and makes
 * all removals durable. *again: the log lane is using that file. */
enum err wal_drop_purged_spare(struct wal *w, bool *again);

/* Discards all entries. The log then continues after `base`, whose log time is `time_ms`, with this hard state. Durable
 * when it returns; a crash leaves either the old log or the new one. wal_sweep() removes the files. */
enum err wal_reset(struct wal *w, struct raft_pos base, uint64_t time_ms, struct raft_hard hard);

/* Makes the last compaction durable. Then removes one file of a segment that was dropped, or keeps it for the next segment; *more is
 * false when none is left. */
enum err wal_sweep(struct wal *w, bool may_recycle, bool *more);

/* Fills and syncs the next 256 KiB of the file for the next segment; *more is false when it is complete. After
 * ERR_NO_SPACE it may be called again later. */
enum err wal_fill(struct wal *w, bool *more);

/* The file for the next segment. */
enum wal_spare {
	WAL_SPARE_DUE, /* wal_fill() should make it now */
	WAL_SPARE_TAKEN, /* a new segment has begun; there is time for wal_sweep() to recycle an old one */
	WAL_SPARE_READY,
};
/* Any thread may ask. */
enum wal_spare wal_spare(const struct wal *w);

/* The size of all files, including those that wal_sweep() has yet to remove. */
uint64_t wal_disk_bytes(const struct wal *w);

#endif
