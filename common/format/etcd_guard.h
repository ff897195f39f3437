#ifndef COMMON_FORMAT_ETCD_GUARD_H
#define COMMON_FORMAT_ETCD_GUARD_H

#include "common/os/disk.h"

/*
 * The file that keeps etcd from starting on its data directory. etcd takes it for the last file of its log, and cannot read it.
 * Without it, etcd would serve its old data or none under the same ids, and take writes. The file also has what a node must
 * remember of a takeover, so that one rename decides both. `d` is etcd's data directory here.
 *
 * An etcd with --wal-dir looks only into that directory, `wal`. So a second guard lies there, of which only the name counts.
 */
#define ETCD_WAL_DIR "member/wal"
#define ETCD_GUARD_NAME "ffffffffffffffff-0000000000000000.wal"
#define ETCD_GUARD_PATH ETCD_WAL_DIR "/" ETCD_GUARD_NAME

struct etcd_guard {
	bool done; /* etcd's files no longer count, or there were none */
	bool had_none;
	uint64_t vote; /* the member that is to be the source; 0: none yet */
	struct buf founders; /* if this node is the source, the first configuration of the cluster */
};

/* The caller frees `founders`. ERR_NOT_FOUND, ERR_DAMAGED, and those of the disk. */
enum err etcd_guard_read(struct etcd_guard *out, struct disk *d);
/* Replaces the file durably, and makes its directory. Before that it guards `wal`, unless that is NULL. */
enum err etcd_guard_write(const struct etcd_guard *g, struct disk *d, struct disk *wal);
/* Writes the second guard durably, if it is missing. */
enum err etcd_guard_wal(struct disk *wal);
enum err etcd_guard_find_in_wal(struct disk *wal, bool *there);
/* Is this the name of a file of etcd's own log? */
bool etcd_guard_is_log(const char *name);

#endif
