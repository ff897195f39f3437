#ifndef WORKER_PEER_FRAME_READER_H
#define WORKER_PEER_FRAME_READER_H

#include "worker/peer/send_queues.h"

/*
 * Parses the bytes that arrive on one connection into the far end's magic, its hello and its frames. It does no I/O.
 * A zeroed struct is ready for use.
 */
struct frame_reader {
	bool hello_only; /* set by the owner: any frame after the hello is an error */
	bool has_magic, has_hello;
	struct buf in;
	size_t parsed; /* the bytes at the front of `in` that are done with */
	struct frame_parts parts;
	struct bytes joined; /* the last frame, if it came in pieces; borrowed from `parts` */
};

enum frame_input_kind {
	INPUT_INCOMPLETE, /* more bytes must arrive */
	INPUT_HELLO, /* `hello`; comes once, and before any frame */
	INPUT_FRAME, /* `bytes` is the payload; a frame that came in pieces is whole again */
	INPUT_WRONG_MAGIC, /* `bytes` came in its place: 1 to FRAME_MAGIC_BYTES */
	INPUT_MALFORMED, /* `problem` says how, for the log */
};

union frame_input {
	struct peer_hello hello;
	struct bytes bytes;
	char problem[96];
};

void frame_reader_free(struct frame_reader *f);
/* Returns room for *size more bytes. Call frame_reader_filled() with the number that were read into it, if any. */
uint8_t *frame_reader_reserve(struct frame_reader *f, size_t *size);
void frame_reader_filled(struct frame_reader *f, size_t size);
/* After frame_reader_filled(), call it until it returns INPUT_INCOMPLETE or an error. *out borrows from the reader
 * until the next call. After an error the connection must end. */
enum frame_input_kind frame_reader_next(struct frame_reader *f, union frame_input *out);

#endif
