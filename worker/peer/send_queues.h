#ifndef WORKER_PEER_SEND_QUEUES_H
#define WORKER_PEER_SEND_QUEUES_H

#include "common/threshold.h"
#include "worker/replica/base/transport.h"

/*
 * The frames that wait to be sent on one connection, in a queue for each traffic class, and the order in which they
 * leave. The receiver puts the pieces of long frames together again (struct frame_parts).
 */

/* Longer frames are sent in pieces of this size. */
#define SEND_QUEUES_PIECE_BYTES threshold((size_t)32 * 1024, 256)

/* Bytes that are appended at the end, and taken from the front. */
struct send_buffer {
	struct buf all;
	size_t from; /* those before were taken */
};

/* Borrows the bytes that were not taken yet. */
static inline struct bytes send_buffer_rest(const struct send_buffer *f)
{
	return buf_bytes_from(&f->all, f->from);
}

/* Takes this many from the front. */
void send_buffer_drop(struct send_buffer *f, size_t size);

struct class_queue {
	struct send_buffer
	    frames; /* of each the size of its text and the number of its loans, two u32, and then the text */
	struct send_buffer loans; /* struct rope_loan, each with a reference */
	size_t unsent; /* as send_queues_unsent() counts */
	size_t sent; /* bytes of the first frame that were taken in pieces */
};

struct send_queues {
	struct class_queue of[CLASS_COUNT];
	size_t count; /* of the frames in all queues */
	size_t ahead; /* the bytes of log entries sent while bulk frames waited, less those made up for */
};

void send_queues_free(struct send_queues *w);
/* Copies the frame's text, and takes references of its loans. */
void send_queues_put(struct send_queues *w, struct rope frame);
size_t send_queues_unsent(const struct send_queues *w, enum traffic_class class);
/* Appends the next frame to `out`, with its head. Of a long frame it appends only the next piece. Returns
 * false if no frame waits. */
bool send_queues_next(struct send_queues *w, struct buf *out);

/* Received frames of which some pieces are still missing. */
struct frame_parts {
	struct buf of[CLASS_COUNT];
};

void parts_free(struct frame_parts *p);
/* Takes a PIECE. If it completes a frame, *whole borrows the frame until parts_drop(); otherwise *whole is empty.
 * Returns false if the piece is malformed or the frame too long. */
bool parts_take(struct frame_parts *p, struct bytes piece, struct bytes *whole);
void parts_drop(struct frame_parts *p, struct bytes whole);

#endif
