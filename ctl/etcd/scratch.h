#ifndef CTL_ETCD_SCRATCH_H
#define CTL_ETCD_SCRATCH_H

#include "worker/kv/builder.h"

/*
 * A table for a builder, in Berkeley DB. What exceeds its small cache goes to a file without a name in this directory, so nothing
 * stays behind, however the process ends. A failure ends the process.
 */
struct table *scratch_open(const char *directory);
void scratch_close(struct table *t);

#endif
