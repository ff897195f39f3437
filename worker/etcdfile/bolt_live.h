#ifndef WORKER_ETCDFILE_BOLT_LIVE_H
#define WORKER_ETCDFILE_BOLT_LIVE_H

#include "worker/etcdfile/bolt_reader.h"

/*
 * Reads a bucket while etcd writes the file. bbolt never changes a page that its newest meta page leads to, but may reuse it right
 * after the next commit. So the rows are read in short runs, each from the newest root, and a run counts only if no commit has come
 * in between. Each row is one that the bucket had at some moment, and they come in order. They are no snapshot of one moment.
 */

/* Takes the place of bolt_search(). Fails with ERR_IN_USE if a commit interrupts every attempt. */
bool bolt_live_search(const struct bolt *b, const char *bucket, bolt_visitor visit, void *arg);

#endif
