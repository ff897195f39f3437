#ifndef WORKER_ETCDFILE_DIRECTORY_H
#define WORKER_ETCDFILE_DIRECTORY_H

#include "worker/etcdfile/import.h"
#include "worker/etcdfile/members.h"
#include "worker/etcdfile/wal_reader.h"

/* The term of the log that etcdutl writes. The first leader has a higher one. */
#define ETCD_RESTORED_TERM 1

/* A data directory on which etcd has run, or that etcdutl has restored. Nothing in it is changed. Its whole log counts. */
struct etcd_directory {
	struct file_work *work;
	struct etcd_wal wal;
	struct etcd_members members; /* after the last entry */
	/* The voters at the commit index, and after each change since: their number (u8) and their ids (u64). */
	struct buf voter_sets;
	size_t removed_bytes; /* the size of members.removed at the commit index */
	struct bolt db;
	uint64_t consistent_index;
	uint64_t v2_keys; /* keys of the v2 API, which are not taken over */
	bool is_live; /* etcd may be running on it */
	bool lacks_log; /* that is why it has failed */
	bool has_more; /* the log may change what the database has */
	struct v2_keys v2; /* only while it is being opened */
	struct buf files; /* their descriptors */
};

/* Takes the lock that etcd holds on its database, so etcd cannot run until the directory is closed. Close it also after a failure.
 * The log is read in `wal_folder`; if that is NULL or has none, in member/wal. */
bool etcd_directory_open(struct etcd_directory *d, struct file_work *w, const char *path,
    uint64_t learners_max, const char *wal_folder);
/* The same without the lock, for a pass without a builder. If etcd is running, the database may be ahead of the log, and is not of
 * one moment (bolt_live.h). A failure may then come from a change of the log's files, and not happen again. */
bool etcd_directory_peek(struct etcd_directory *d, struct file_work *w, const char *path,
    uint64_t learners_max, const char *wal_folder);
/* Fails if a file was removed since it was read. */
bool etcd_directory_is_still_there(const struct etcd_directory *d);
/* import_database(), and the rest of the log. An alarm CORRUPT that still stands after it is a doubt. */
bool etcd_directory_import(struct etcd_directory *d, struct importer *im);
void etcd_directory_close(struct etcd_directory *d);

#endif
