#ifndef WORKER_ETCDFILE_IMPORT_EXTRAS_H
#define WORKER_ETCDFILE_IMPORT_EXTRAS_H

#include "worker/etcdfile/import.h"

/* Adds Holdfast's own bucket (schema.h) to the imported keys, and checks the state hash. False without a failure: it is outdated,
 * as always without `is_final`. */
bool import_extras(struct importer *im, const struct bolt *db, bool is_final);

#endif
