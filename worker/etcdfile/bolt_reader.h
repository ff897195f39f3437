#ifndef WORKER_ETCDFILE_BOLT_READER_H
#define WORKER_ETCDFILE_BOLT_READER_H

#include "worker/etcdfile/work.h"

/* Reads a file of bbolt that comes from outside. It holds one node of each level of a tree. */
struct bolt {
	struct file_work *work;
	int fd;
	uint64_t page_bytes, pages, root;
	uint64_t bytes; /* of the file */
	bool has_digest; /* it is a snapshot, and the digest is right; a copied database has none */
};

/* Borrows the work and the descriptor. */
bool bolt_open(struct bolt *b, struct file_work *w, int fd);

/* Key and value are borrowed for the call. To end the walk, fail the work. */
typedef void (*bolt_visitor)(void *arg, struct bytes key, struct bytes value);
/* Visits the rows of a bucket in order. One that does not exist has none. */
bool bolt_walk(const struct bolt *b, const char *bucket, bolt_visitor visit, void *arg);
bool bolt_has_bucket(const struct bolt *b, const char *bucket);

#endif
