#ifndef WORKER_ETCDFILE_BOLT_WRITER_H
#define WORKER_ETCDFILE_BOLT_WRITER_H

#include "worker/etcdfile/spool.h"

/*
 * Makes a snapshot of bbolt from rows in any order. A row takes 32 bytes of memory besides its key. Its value waits in a spool, or it
 * is *late*: the caller supplies it when the file has come that far.
 */
struct bolt_writer;

/* `buckets` are sorted, and end with NULL. Borrows them, the work and the spool. */
struct bolt_writer *bolt_writer_new(struct file_work *w, struct spool *spool, const char *const *buckets);
/* Accepts NULL. */
void bolt_writer_free(struct bolt_writer *b);
/* `bucket` is a position among those. The keys of a bucket must differ. */
void bolt_writer_add(struct bolt_writer *b, unsigned bucket, struct bytes key, struct bytes value);
/* The same for a late value of this size. `name` is the caller's own for it. */
void bolt_writer_add_late(
    struct bolt_writer *b, unsigned bucket, struct bytes key, size_t value_bytes, struct bytes name);
/* Returns the number that the next row will get. */
size_t bolt_writer_next_row(const struct bolt_writer *b);
/* Before the plan: keeps only the first bytes of that row's value. */
void bolt_writer_shorten(struct bolt_writer *b, size_t row, size_t value_bytes);
/* Call it after the last row. Appends the names of the late values in the order in which they are needed, by wire_put_bytes(). */
void bolt_writer_plan(struct bolt_writer *b, struct buf *names);
/* Copies the next late value. */
void bolt_writer_supply(struct bolt_writer *b, struct bytes value);
/* Does the next page lack a late value? */
bool bolt_writer_waits(const struct bolt_writer *b);
/* Appends about `bytes` more of the file, or less if it waits. False after its digest, or after a failure. */
bool bolt_writer_read(struct bolt_writer *b, size_t bytes, struct buf *out);

#endif
