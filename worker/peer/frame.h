#ifndef WORKER_PEER_FRAME_H
#define WORKER_PEER_FRAME_H

#include "common/buf.h"

/*
 * The format of frames between nodes. The head is two u32: the length of the payload, and the CRC-32C of length and
 * payload. The payload is a u8 of enum peer_type and its message. Each side sends FRAME_MAGIC before its first frame.
 * These functions do no I/O.
 *
 * The checksum covers the length too, so that zeros are never a valid frame. TCP's own checksum is not enough: it
 * misses the damage of about one in ten million damaged segments.
 */
#define FRAME_MAGIC "holdfast"
/* A node that requires TLS sends this instead to one that dials in plain text, so that both can log the reason. */
#define FRAME_MAGIC_TLS "holdTLS!"
#define FRAME_MAGIC_BYTES 8
#define FRAME_HEAD_BYTES 8

enum frame_found {
	FRAME_WHOLE,
	FRAME_SHORT, /* valid so far, but not complete */
	FRAME_LENGTH, /* the length is 0 or over the limit */
	FRAME_DAMAGED, /* the checksum is wrong */
};

/* Appends head and payload. */
void frame_put(struct buf *out, struct bytes payload);
/* The same for a payload that the caller appends between the two calls. The first returns the frame's `start`. */
size_t frame_begin(struct buf *out);
void frame_end(struct buf *out, size_t start);

/* Parses the frame at the beginning of `in`. Its payload may have at most `payload_most` bytes. On FRAME_WHOLE,
 * *payload borrows from `in`; the frame is longer by FRAME_HEAD_BYTES. */
enum frame_found frame_get(struct bytes in, size_t payload_most, struct bytes *payload);

#endif
