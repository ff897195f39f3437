#ifndef WORKER_KV_TABLE_TABLE_H
#define WORKER_KV_TABLE_TABLE_H

#include "common/buf.h"
#include "common/err.h"

/*
 * The store as the state machine sees it: numbered tables of records in key order, changed in atomic units. store/
 * keeps them in Berkeley DB, the simulator in memory.
 *
 * One thread at a time uses a table (the state lane), but flush and checkpoint may run at the same time on the
 * maintenance lane. Any error ends the process, except ERR_NOT_FOUND from get.
 */

/* Numbers are on disk and in the state hash: never reused. */
enum kv_table {
	TABLE_META = 0, /* belongs to this node alone; not in the hash */
	TABLE_KEYS = 1,
	TABLE_TOKENS = 2,
	TABLE_SETTINGS = 3,
	TABLE_MEMBERS = 4,
	TABLE_LEASES = 5, /* rows.h */
	TABLE_LOCKS = 6, /* those that are held, by name */
	TABLE_ACCESS = 7, /* principals.h */
	TABLE_TOMBSTONES = 8, /* tombstones.h */
};
#define TABLE_LAST TABLE_TOMBSTONES

/* Do changes of this table move the revision, and can they be watched? */
bool table_has_revisions(enum kv_table table);

struct value_fetch;

struct table {
	const struct table_ops *ops;
};

struct table_facts {
	bool counted; /* it has record numbers; without them table_count() walks over all keys of the range */
	uint64_t bytes; /* its approximate size on disk */
};

struct table_ops {
	enum err (*get)(struct table *, enum kv_table, struct bytes key, struct buf *record);
	enum err (*put)(struct table *, enum kv_table, struct bytes key, struct bytes record);
	enum err (*remove)(struct table *, enum kv_table, struct bytes key);
	enum err (*scan)(struct table *, enum kv_table, struct bytes from,
	    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg);
	enum err (*scan_back)(struct table *, enum kv_table, struct bytes below,
	    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg);
	enum err (*count)(struct table *, enum kv_table, struct bytes from, struct bytes to, uint64_t *count);
	enum err (*commit)(struct table *);
	enum err (*flush)(struct table *);
	enum err (*checkpoint)(struct table *);
	struct table_facts (*facts)(struct table *);
	/* NULL: the table has no files of its own. */
	enum err (*read_back)(
	    struct table *, const struct value_fetch *fetched, uint64_t *offset, size_t bytes, bool *more);
	/* NULL: likewise. */
	struct value_fetch *(*plan_read_back)(struct table *, uint64_t offset, size_t bytes);
	struct value_files *(*value_files)(struct table *);
};

/* Appends the record of `key` to *record. It also finds records that were put since the last commit. ERR_NOT_FOUND is
 * not logged. */
enum err table_get(struct table *t, enum kv_table table, struct bytes key, struct buf *record);
enum err table_put(struct table *t, enum kv_table table, struct bytes key, struct bytes record);
/* Removes a key, which must exist. */
enum err table_remove(struct table *t, enum kv_table table, struct bytes key);
/* Visits records in key order, from the first key at or above `from` until `visit` returns false. Key and record are
 * borrowed for the call. `visit` must not change the table. */
enum err table_scan(struct table *t, enum kv_table table, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg);
/* The same in descending order, from the last key below `below`; if that is empty, from the table's last key. */
enum err table_scan_back(struct table *t, enum kv_table table, struct bytes below,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg);
/* Counts the keys in [from, to), including changes since the last commit. An empty `to` is the end of the table. It
 * reads no records. */
enum err table_count(
    struct table *t, enum kv_table table, struct bytes from, struct bytes to, uint64_t *count);
/* Makes all changes since the last commit one atomic unit. After a crash either all of them exist or none, and no later
 * unit without the earlier ones. A commit alone is not durable. While syncs of the value files are queued, it stays in memory.
 * Whatever takes it to the disk runs those syncs first. */
enum err table_commit(struct table *t);
/* Makes all commits so far durable, by syncing the store's own log. */
enum err table_flush(struct table *t);
/* Writes changed pages to the table's file, so that the next start has less of the store's log to replay. */
enum err table_checkpoint(struct table *t);
struct table_facts table_facts(struct table *t);
/* Checks that the device holds what the table has in its caches, for about `bytes` of its files from *offset on. Begin at 0.
 * Advances *offset, and tells whether there is more. ERR_DAMAGED: file and place are logged. `fetched` is NULL, or was planned for
 * the same bytes and waited for. Then the device is read again only if it seems to differ. */
enum err table_read_back(
    struct table *t, const struct value_fetch *fetched, uint64_t *offset, size_t bytes, bool *more);
/* Returns a fetch (value_files.h) that reads those bytes from the device, or NULL. The caller passes it to free(). */
struct value_fetch *table_plan_read_back(struct table *t, uint64_t offset, size_t bytes);
/* Returns the table's value files (value_files.h), which live as long as it does. NULL: it cannot have any. Any thread may ask. */
struct value_files *table_value_files(struct table *t);

#endif
