#ifndef WORKER_KV_VALUES_VALUE_FRAME_H
#define WORKER_KV_VALUES_VALUE_FRAME_H

#include "worker/kv/values/values.h"

/*
 * The format of a value file: frames, one after the other. A frame has a CRC-32C of its other bytes (u32), the sizes of key
 * and value (u32 each), the key and the value. Rows point to the value. Whoever reads a file from its beginning needs the
 * rest. Golden bytes in tests/unit keep the format stable. A frame without a key is a *blank*: a purge has put zeros in its place.
 */
#define VALUE_FRAME_HEAD_BYTES 12

struct value_frame {
	struct bytes key, value;
	struct value_place place; /* of the value */
};

/* Returns the size of the frame for a key and a value of these sizes. */
uint64_t value_frame_bytes(size_t key_size, size_t value_size);
void value_frame_head(uint8_t head[VALUE_FRAME_HEAD_BYTES], struct bytes key, struct bytes value);
/* Appends a frame, or a blank of its size. */
void value_frame_put(struct buf *b, const struct value_frame *frame, bool blank);

/* A position between two frames of a file. Begin with offset 0 and an empty buffer, which the caller frees. */
struct value_cursor {
	uint64_t file, offset;
	struct buf chunk;
	size_t ordered; /* the last read has ordered this many bytes, which the next one takes; else 0 */
	/* The last read has found the file damaged here; its ERR_DAMAGED is not that of `visit`. */
	bool stuck;
};

/* Reads about `bytes` of frames, and one at least. Checks each, advances the cursor and calls `visit`, which borrows the frame
 * and may be NULL.
 * The file ends at `end`, behind the cursor. Errors: ERR_DAMAGED, those of the files, and the first of `visit`. If it has to order
 * the bytes (prefetch.h), it reads no frame. */
enum err value_frames_read(struct values *v, struct value_cursor *c, uint64_t end, size_t bytes,
    enum value_access access, enum err (*visit)(void *arg, const struct value_frame *frame), void *arg);

#endif
