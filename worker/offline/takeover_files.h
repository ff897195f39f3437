#ifndef WORKER_OFFLINE_TAKEOVER_FILES_H
#define WORKER_OFFLINE_TAKEOVER_FILES_H

#include "common/format/etcd_guard.h"
#include "worker/replica/datadir/new_cluster.h"

/*
 * What a node writes during a takeover (docs/decisions/0079), in this order:
 *
 *	takeover_files_lock()		once or several times, as the election goes on
 *	takeover_files_import()		only the source, at its next start
 *	takeover_files_finish()		when the node has its place in the cluster
 *
 * A crash may end any of them. takeover_files_open() then tells where to go on. All of them block on the disks.
 */
struct takeover_files {
	/* The caller sets these, and zeros the rest. */
	struct disk *node; /* the node's own data directory */
	struct disk *etcd; /* that of etcd */
	struct disk *wal; /* the directory of etcd's log; NULL: it lies in the former */
	bool alone; /* the node is to be the only member */
	bool heeds_late_call; /* the import leaves the note of a lone founder */

	bool locked; /* etcd cannot start */
	struct etcd_guard guard;
	struct new_cluster plan; /* for TAKEOVER_IMPORT */
};

enum takeover_stage {
	TAKEOVER_ELECTION,
	TAKEOVER_IMPORT,
	TAKEOVER_CLUSTER, /* the node has one, and only the finish may be left */
	/* In these, the guard and the node's files do not fit together. */
	TAKEOVER_MIXED, /* the node has a cluster, but etcd is not locked out */
	TAKEOVER_ABANDONED, /* the node's files are those of another takeover */
	TAKEOVER_EMPTIED, /* the source has lost its files */
};

/* Fails with the errors of the disks, or ERR_DAMAGED. Close it also after a failure. */
enum err takeover_files_open(struct takeover_files *f, enum takeover_stage *stage);
void takeover_files_close(struct takeover_files *f);

/* The arguments are those of struct takeover and its save(). */
enum err takeover_files_lock(
    struct takeover_files *f, uint64_t vote, struct bytes source, struct bytes founders);
/* `fill` makes the state with the members f->guard.founders, and sets the beginning of f->plan. */
enum err takeover_files_import(struct takeover_files *f, struct tables *tables,
    enum err (*fill)(void *arg, struct table *t), void *arg, uint64_t segment_bytes);
enum err takeover_files_finish(struct takeover_files *f);

/* Appends the `source` that was saved in a node's directory; nothing if there is none that can be read. */
void takeover_files_read_source(struct disk *node, struct buf *out);

#endif
