#ifndef CTL_ETCD_SNAPSHOT_H
#define CTL_ETCD_SNAPSHOT_H

#include <stdio.h>

#include "common/buf.h"

/* A snapshot of etcd in a file or a pipe, of which `head` was read already. Both close it. A failure ends the process. */

/* Builds all that a restore would, and reports it. */
void etcd_snapshot_verify(FILE *in, struct bytes head, const char *path);
/* Returns a temporary file with its present keys, as the lines of an export. */
FILE *etcd_snapshot_export(FILE *in, struct bytes head);

#endif
