#ifndef WORKER_ETCDFILE_BOLT_READER_H
#define WORKER_ETCDFILE_BOLT_READER_H

#include "worker/etcdfile/work.h"

/* Key and value are borrowed for the call. To end the walk, fail the work. */
typedef void (*bolt_visitor)(void *arg, struct bytes key, struct bytes value);

/* Reads a file of bbolt that comes from outside. It holds one node of each level of a tree. */
struct bolt {
	struct file_work *work;
	int fd;
	uint64_t page_bytes, pages, root;
	uint64_t bytes; /* of the file */
	bool has_digest; /* it is a snapshot, and the digest is right; a copied database has none */
	/* NULL, or bolt_live_search() if etcd may be writing. Then set `work` and `fd` too, in place of bolt_open(). */
	bool (*live_search)(const struct bolt *b, const char *bucket, bolt_visitor visit, void *arg);
};

/* Borrows the work and the descriptor. */
bool bolt_open(struct bolt *b, struct file_work *w, int fd);

/* Visits the rows of a bucket in order. One that does not exist has none. */
bool bolt_walk(const struct bolt *b, const char *bucket, bolt_visitor visit, void *arg);
bool bolt_has_bucket(const struct bolt *b, const char *bucket);

/* --- for bolt_live.c --- */

/* Visits the rows whose keys come after `after`, if `visit` is not NULL. Returns whether the bucket exists. */
bool bolt_search(const struct bolt *b, const char *bucket, struct bytes after, bolt_visitor visit, void *arg);
/* The number of the newest commit that the file has now; 0 if it has none. Needs only `fd`, and fails nothing. */
uint64_t bolt_newest_commit(const struct bolt *b);

#endif
