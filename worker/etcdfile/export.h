#ifndef WORKER_ETCDFILE_EXPORT_H
#define WORKER_ETCDFILE_EXPORT_H

#include "worker/etcdfile/work.h"

/*
 * Turns an image of this node's state into a snapshot of etcd. etcd serves it, and import.h makes the same state of it again.
 * A snapshot has the keys in the order of their revisions, so nothing can be read before the image's end. The values wait in a
 * spool. Those for which its disk has no room must be put a second time (image_scan_repeat()).
 */
struct exporter;

/* Borrows the work and the directory. That and the reserve are those of the spool. */
struct exporter *exporter_new(struct file_work *w, const char *directory, uint64_t reserve);
/* Accepts NULL. */
void exporter_free(struct exporter *x);
/* Takes whole frames. Returns true if the image's end was among them. It has then appended to *again the keys whose records are to
 * follow, in that order, by wire_put_bytes(). */
bool exporter_put(struct exporter *x, struct bytes frames, struct buf *again);
/* After the image's end: would etcd have access control on, but no admin root? */
bool exporter_lacks_root(const struct exporter *x);
/* Does it need more frames before anything can be read? */
bool exporter_waits(const struct exporter *x);
/* As bolt_writer_read(). */
bool exporter_read(struct exporter *x, size_t bytes, struct buf *out);

#endif
