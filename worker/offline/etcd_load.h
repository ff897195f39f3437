#ifndef WORKER_OFFLINE_ETCD_LOAD_H
#define WORKER_OFFLINE_ETCD_LOAD_H

#include "worker/etcdfile/directory.h"
#include "worker/replica/datadir/new_cluster.h"

/* Makes the state and the past of a new cluster of etcd's files. Failures are in the work of the database. */
struct etcd_load {
	const struct bolt *db;
	struct etcd_directory *directory; /* that has it; NULL: it is a snapshot */
	struct disk *disk; /* the node's data directory */
	uint64_t window_memory;

	/* After etcd_load_state(). */
	struct kv_meta meta;
	bool is_own; /* Holdfast has written the file, and all of its state is back */
	uint64_t cluster; /* then: the one that has written it */
};

/* Reads everything and writes nothing. False: Holdfast cannot take it, or the disk is too small. */
bool etcd_load_check(const struct etcd_load *l);
/* Fills an empty table, and replaces the archive of the window. */
bool etcd_load_state(struct etcd_load *l, const struct new_cluster *plan, struct table *t);
/* Then lets the cluster begin with etcd's revision and these members. */
enum err etcd_load_begin_cluster(
    const struct etcd_load *l, struct new_cluster *plan, struct table *t, struct bytes members);

#endif
