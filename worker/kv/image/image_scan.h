#ifndef WORKER_KV_IMAGE_IMAGE_SCAN_H
#define WORKER_KV_IMAGE_IMAGE_SCAN_H

#include "worker/kv/image/image.h"
#include "worker/kv/values/ledger.h"

/* Keeps the old record for the image. kv_write_changes() calls it before it makes a change. The error is that of the state's
 * table. */
enum err image_scan_put_aside(struct image_scan *s, const struct kv_change *change);
/* May the scan have put aside a stub that points into this file? Never for a file that is newer than the scan. */
bool image_scan_keeps(const struct image_scan *s, const struct ledger_file *f);

#endif
