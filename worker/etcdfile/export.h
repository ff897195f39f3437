#ifndef WORKER_ETCDFILE_EXPORT_H
#define WORKER_ETCDFILE_EXPORT_H

#include "worker/etcdfile/work.h"

/* Turns an image of this node's state into a snapshot of etcd. etcd serves it, and import.h makes the same state of it again. */
struct exporter;

/* Borrows the work. The directory gets a temporary file of about the image's size. */
struct exporter *exporter_new(struct file_work *w, const char *directory);
/* Accepts NULL. */
void exporter_free(struct exporter *x);
/* Takes whole frames. */
void exporter_put(struct exporter *x, struct bytes frames);
/* After the last frame: as bolt_writer_read(). */
bool exporter_read(struct exporter *x, size_t bytes, struct buf *out);

#endif
