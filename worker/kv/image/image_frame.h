#ifndef WORKER_KV_IMAGE_IMAGE_FRAME_H
#define WORKER_KV_IMAGE_IMAGE_FRAME_H

#include "worker/kv/image/image.h"

/* The frames of images, which image_scan.c writes and image_load.c reads. */

/* The feature level of a state decides its format. A version refuses the formats that came after it, and so never loads a
 * state that it would misunderstand. */
enum image_format { IMAGE_FORMAT_PLAIN = 1, IMAGE_FORMAT_LEVEL = 2, IMAGE_FORMAT_REVISION = 3 };
#define IMAGE_FRAME_HEAD_BYTES 8
/* The longest payload: an almost full frame and one more record of any size. */
#define IMAGE_PAYLOAD_BYTES_MAX (IMAGE_FRAME_BYTES + KV_LARGE_VALUE_BYTES_MAX + 64 * 1024)

enum image_format image_format_of(unsigned level);

enum image_frame_mark {
#define MSG(NAME, name, mark, fields) IMAGE_##NAME = mark,
#include "worker/kv/image/image.def"
#undef MSG
};

#define WIRE_TABLE "worker/kv/image/image.def"
#define WIRE_PREFIX image_frame
#include "common/wire_declare.h"

#endif
