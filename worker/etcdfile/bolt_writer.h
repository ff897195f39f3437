#ifndef WORKER_ETCDFILE_BOLT_WRITER_H
#define WORKER_ETCDFILE_BOLT_WRITER_H

#include "worker/etcdfile/work.h"

/* Makes a snapshot of bbolt from rows in any order. The values wait in a temporary file. A row takes 32 bytes of memory besides its key. */
struct bolt_writer;

/* `buckets` are sorted, and end with NULL. Borrows them and the work. */
struct bolt_writer *bolt_writer_new(struct file_work *w, const char *directory, const char *const *buckets);
/* Accepts NULL. */
void bolt_writer_free(struct bolt_writer *b);
/* `bucket` is a position among those. The keys of a bucket must differ. */
void bolt_writer_add(struct bolt_writer *b, unsigned bucket, struct bytes key, struct bytes value);
/* Appends about `bytes` more of the file; no row can be added from then on. False after its digest, or after a failure. */
bool bolt_writer_read(struct bolt_writer *b, size_t bytes, struct buf *out);

#endif
