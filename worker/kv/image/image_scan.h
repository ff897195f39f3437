#ifndef WORKER_KV_IMAGE_IMAGE_SCAN_H
#define WORKER_KV_IMAGE_IMAGE_SCAN_H

#include "worker/kv/image/image.h"

/* Keeps the old record for the image. kv_write_changes() calls it before it makes a change. The error is that of the state's
 * table. */
enum err image_scan_put_aside(struct image_scan *s, const struct kv_change *change);

#endif
