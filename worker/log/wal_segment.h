#ifndef WORKER_LOG_WAL_SEGMENT_H
#define WORKER_LOG_WAL_SEGMENT_H

#include "worker/log/wal_private.h"

/* The segment that is appended to, and the change to the next one. */

/* Adds a segment with this head after the others. It is not synced yet and has a temporary name, which *name gets
 * (static memory). `prepared`: it may use the file that wal_fill() has made. */
enum err wal_segment_begin(struct wal *w, const struct wal_head *head, bool prepared, const char **name);
/* Gives the last segment its final name. It must be synced already. */
enum err wal_segment_publish(struct wal *w, const char *name);
/* Does the file of the next segment have entries that wal_roll() wants gone? Call it while `filling` is set. */
bool wal_next_is_purged(const struct wal *w);
/* Extends a file of *bytes with zeros up to `to`. */
enum err wal_zero(struct wal *w, struct disk_file *f, uint64_t *bytes, uint64_t to);
/* Syncs the last segment and begins the next one, durably, with room for `need` bytes. */
enum err wal_segment_change(struct wal *w, uint64_t need);
struct wal_segment *wal_last_segment(struct wal *w);

#endif
