#ifndef WORKER_OFFLINE_ETCD_LOAD_H
#define WORKER_OFFLINE_ETCD_LOAD_H

#include "common/conf/conf.h"
#include "worker/etcdfile/directory.h"
#include "worker/replica/datadir/new_cluster.h"

/* Makes the state and the past of a new cluster of etcd's files. Failures are in the work of the database. */
struct etcd_load {
	const struct bolt *db;
	struct etcd_directory *directory; /* that has it; NULL: it is a snapshot */
	/* etcd_load_check() needs neither of the next two. */
	struct disk *disk; /* the node's data directory */
	const struct conf *conf; /* borrowed for each call; a reload replaces it */
	struct buf *oversized; /* as in struct importer, for etcd_load_check() */
	uint64_t overruled; /* as in struct kv_origin */
	unsigned level; /* the feature level of the new cluster, for etcd_load_state() */
	uint64_t settings; /* likewise, those that it gets besides strict rights */

	/* After etcd_load_check(). */
	char *
	    alarms; /* etcd_alarms_describe() of all that are no doubt, or NULL; only with `oversized`. The caller frees it */
	bool is_corrupt; /* the doubt is the alarm CORRUPT */
	char *doubt; /* as in struct importer, or NULL; the caller frees it */
	uint64_t state_bytes; /* what the state will take on the disk at most, without its past */
	struct key_digest digests[2];
	uint64_t index; /* as in struct importer */

	/* After etcd_load_state(). */
	struct kv_meta meta;

	/* After either. */
	uint64_t cluster; /* of Holdfast, that has written the file; or 0 */
	bool is_own; /* etcd has not changed it since, so all of that state comes back */
	bool has_access_control;
};

/* Why [etcd] jwt_verify_only refuses a takeover if this node cannot verify the tokens. */
#define ETCD_LOAD_VERIFY_ONLY                                                                                \
	"--auth-token has a pub-key= but no priv-key=, so etcd accepts only tokens that another system has " \
	"signed. Holdfast cannot verify those: pub-key= must name a readable public key that matches "       \
	"sign-method=, which must be RS256, PS256, ES256, one of their longer forms, or EdDSA."

/* Reads everything and writes nothing. False: Holdfast cannot take it, or the disk is too small for a snapshot. */
bool etcd_load_check(struct etcd_load *l);
/* After that: could the node take writes with the space that is free now? If not, appends cause and remedy as sentences. */
bool etcd_load_has_room(const struct etcd_load *l, struct buf *why);
/* Fills an empty table, and replaces the archive of the window. That gets the newest revisions for which the disk has room. */
bool etcd_load_state(struct etcd_load *l, const struct new_cluster *plan, struct table *t);
/* Then lets the cluster begin with etcd's revision and these members. */
enum err etcd_load_begin_cluster(
    const struct etcd_load *l, struct new_cluster *plan, struct table *t, struct bytes members);

#endif
