#ifndef WORKER_BACKUP_CHAIN_SIZES_H
#define WORKER_BACKUP_CHAIN_SIZES_H

#include "worker/backup/chain/inventory.h"

/*
 * How large the newest files of a history were when they were written. The heartbeat carries this, so a list of names and sizes shows a
 * file that was cut short (docs/decisions/0110). It may lack any file, and then tells nothing about that one.
 */

/* So many fit into the 4 KiB that released versions read of a heartbeat. */
#define SIZES_RUNS_MOST 64

/* One base, or deltas that one shipper has written in a row. */
struct written_run {
	uint64_t first, last; /* the indexes of its first and its last entry; of a base, both are its own */
	uint64_t time_ms; /* of its last file */
	uint64_t names; /* a checksum of its deltas' indexes and times; 0: it is a base */
	uint64_t bytes;
};

/* Begin with zeroed memory. */
struct written_sizes {
	size_t count;
	struct written_run runs[SIZES_RUNS_MOST]; /* by `last` */
};

/* Notes a file that has arrived. To make room it forgets the oldest run, but never the newest base.
 * `after_ms` is the time of the file that a delta follows. Several files may end at one index, and only that one's run goes on. */
void sizes_note(struct written_sizes *s, const struct chain_file *f, uint64_t after_ms);
/* Adds what an earlier shipper knew. */
void sizes_merge(struct written_sizes *s, const struct written_sizes *earlier);

/* Returns the size with which a base was written; 0 if that is not known. */
uint64_t sizes_of_base(const struct written_sizes *s, const struct chain_file *base);
bool sizes_is_base_cut(const struct written_sizes *s, const struct chain_file *base);
/* Returns how many bytes the listed deltas of this run lack. It is 0 unless the list has exactly the run's files there. */
uint64_t sizes_lack_of_deltas(const struct written_run *run, const struct chain_files *deltas);

void sizes_put(struct buf *to, const struct written_sizes *s);
/* Takes any bytes. */
void sizes_get(struct bytes encoded, struct written_sizes *out);

#endif
