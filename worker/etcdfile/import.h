#ifndef WORKER_ETCDFILE_IMPORT_H
#define WORKER_ETCDFILE_IMPORT_H

#include "worker/etcdfile/alarms.h"
#include "worker/etcdfile/bolt_reader.h"
#include "worker/kv/builder.h"
#include "worker/kv/history/window_format.h"

/*
 * Makes a state of etcd's database:
 *
 *	import_database(), perhaps replay_entry() for the rest of etcd's log, import_finish(), import_fini()
 *
 * Set the first seven fields, and zero the rest.
 */
struct importer {
	struct file_work *work;
	/* NULL: it only checks that Holdfast can take all of it; there is no import_finish() then. */
	struct builder *builder;
	/* Gets the revisions since etcd's last compaction, in order. There may be gaps. May be NULL. */
	void (*on_revision)(void *arg, const struct window_revision *revision);
	void *arg;
	/* The release of the etcd that has written the log, as an operator has typed it. NULL or empty: unknown. */
	const char *last_version;
	/* Without a builder, a key or value that is too large can be noted here and fail nothing: a text of the wire format for each of
	 * the first hundred. May be NULL. */
	struct buf *oversized;
	uint64_t
	    settings; /* the state gets these of enum cluster_setting, unless Holdfast has written the file */

	/* The first reason why the result may differ from etcd's data, with its remedy, in whole sentences. Empty: none. The work goes on. */
	struct buf doubt;
	struct buf settled; /* likewise, the first entry whose verdict rests on `last_version` */
	/* After a pass with a census: the keys of etcd's database, at its revision and at its last compaction.
	 * Sound members have the same sum for the same revision, whatever their logs have. */
	struct key_digest {
		uint64_t revision;
		uint64_t sum; /* 0: unknown */
	} digest, compacted_digest;
	struct etcd_alarms alarms;
	struct kv_meta meta; /* of the state so far, without its hash */
	enum extras {
		EXTRAS_NONE,
		EXTRAS_OUTDATED, /* Holdfast has written the file, but etcd has changed it since; only etcd's part counts */
		EXTRAS_TAKEN,
	} extras;
	uint64_t cluster; /* of Holdfast, that has written it; or 0 */
	uint64_t index; /* of the last entry of etcd's log that the database has */
	/* What the state takes on the disk at most, without its past. Until a census has ended, each row counts as another key. */
	uint64_t disk_bytes;
	/* Keys whose lease etcd has lost; it would keep them for ever, and so they get none. */
	uint64_t orphans;

	unsigned oversized_count;
	struct principals *principals; /* etcd's users and roles */
	struct key_census
	    *census; /* the caller may set it; needed without a builder, if entries will follow */
	bool knows_release; /* by `last_version` */
	unsigned checks; /* those of release.h that replay makes */
	bool has_skipped_grants; /* replay has refused a permission that early releases take */
	uint64_t compaction_rows; /* so far, of the revision of the last compaction */
	uint64_t past_from; /* the first revision for `on_revision` */
	uint64_t open_revision; /* that the builder is in */
};

#define IMPORT_OUTDATED_EXTRAS                                                                               \
	"etcd has changed this data since Holdfast wrote it, so only etcd's own data is imported: no "       \
	"tokens, quotas, locks or content types"

/* Its argument is the text of etcd_alarms_describe(). */
#define IMPORT_ALARMS "etcd's alarms are not migrated: %s"
#define IMPORT_CORRUPT "etcd found that its members differ, so this data may be wrong"

/* Reads the index of the last entry of etcd's log that the database has. */
bool import_consistent_index(const struct bolt *db, uint64_t *index);
/* `is_final` says that no entry will change it. Only then may Holdfast's own bucket count. */
bool import_database(struct importer *im, const struct bolt *db, bool is_final);
/* With a builder and a census: returns the sum of the keys after the entries that were replayed. */
uint64_t import_digest_keys(struct importer *im);
bool import_finish(struct importer *im);
void import_fini(struct importer *im);

/* --- for the other files of this folder --- */

/* Passes the open revision on, and begins this one; 0: none. */
void import_begin_revision(struct importer *im, uint64_t revision);
/* Fails, and names the key, unless Holdfast takes these sizes. */
bool import_check_sizes(struct importer *im, struct bytes key, size_t value_bytes);
/* Adds a put to `disk_bytes`, and returns the part that lies in the B-tree. */
uint32_t import_count_put(struct importer *im, size_t key_bytes, size_t value_bytes, bool is_leased);
bool import_lease(struct importer *im, int64_t id, int64_t ttl_s);
/* Calls `visit` for the keys of a range, or of a lease within it, until that returns false. It may change the key. */
bool import_each_key(struct importer *im, uint64_t lease, struct range range,
    bool (*visit)(struct importer *im, const void *arg, struct bytes key), const void *arg);

#endif
