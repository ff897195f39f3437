#include "worker/peer/send_queues.h"

#include <assert.h>
#include <sys/param.h>

#include "worker/peer/frame.h"

/* While both classes wait, log entries get this many times the bytes of bulk frames. */
#define LOG_SHARE 4
#define LENGTH_BYTES 4
#define QUEUED_HEAD_BYTES 8
/* A burst that is smaller than this empties its buffer, and so none of its bytes are moved. */
#define MOVE_AFTER_BYTES ((size_t)128 * 1024)
/* A buffer that has grown beyond this is freed when it is empty. */
#define KEEP_BYTES_MAX ((size_t)1024 * 1024)

void send_buffer_drop(struct send_buffer *f, size_t size)
{
	assert(size <= f->all.size - f->from);
	f->from += size;
	/* Move the rest to the front only when it is the smaller half. That way no more bytes are moved than were
	 * sent. */
	if (f->from == f->all.size || f->from >= MAX(f->all.size / 2, MOVE_AFTER_BYTES)) {
		buf_consume(&f->all, f->from);
		f->from = 0;
	}
	if (f->all.size == 0 && f->all.cap > KEEP_BYTES_MAX)
		buf_free(&f->all);
}

static struct rope first_of(const struct class_queue *q)
{
	const uint8_t *at = send_buffer_rest(&q->frames).data;

	return (struct rope){ bytes_of(at + QUEUED_HEAD_BYTES, wire_load_u32(at)),
		(const void *)send_buffer_rest(&q->loans).data, wire_load_u32(at + LENGTH_BYTES) };
}

static void drop_first(struct send_queues *w, struct class_queue *q)
{
	const struct rope frame = first_of(q);

	w->count--;
	q->unsent -= LENGTH_BYTES + rope_size(frame) - q->sent;
	q->sent = 0;
	for (size_t i = 0; i < frame.loan_count; i++)
		blob_unref(frame.loans[i].blob);
	if (frame.loan_count > 0)
		send_buffer_drop(&q->loans, frame.loan_count * sizeof(*frame.loans));
	send_buffer_drop(&q->frames, QUEUED_HEAD_BYTES + frame.text.size);
	assert((q->unsent == 0) == (send_buffer_rest(&q->frames).size == 0));
}

static bool waits(const struct send_queues *w, enum traffic_class class)
{
	return w->of[class].unsent > 0;
}

void send_queues_free(struct send_queues *w)
{
	for (struct class_queue *q = w->of; q < w->of + CLASS_COUNT; q++) {
		while (q->unsent > 0)
			drop_first(w, q);
		buf_free(&q->frames.all);
		buf_free(&q->loans.all);
	}
}

void send_queues_put(struct send_queues *w, struct rope frame)
{
	struct class_queue *q = &w->of[traffic_class(frame.text)];

	wire_put_u32(&q->frames.all, (uint32_t)frame.text.size);
	wire_put_u32(&q->frames.all, (uint32_t)frame.loan_count);
	buf_append(&q->frames.all, frame.text);
	buf_append(&q->loans.all, bytes_of(frame.loans, frame.loan_count * sizeof(*frame.loans)));
	for (size_t i = 0; i < frame.loan_count; i++)
		blob_ref(frame.loans[i].blob);
	q->unsent += LENGTH_BYTES + rope_size(frame);
	w->count++;
}

size_t send_queues_unsent(const struct send_queues *w, enum traffic_class class)
{
	return w->of[class].unsent;
}

/* Returns the class of the next frame. The caller must check that a frame of it waits. */
static enum traffic_class pick(const struct send_queues *w)
{
	if (waits(w, CLASS_URGENT))
		return CLASS_URGENT;
	if (!waits(w, CLASS_ENTRIES))
		return CLASS_BULK;
	return waits(w, CLASS_BULK) && w->ahead >= LOG_SHARE * SEND_QUEUES_PIECE_BYTES ? CLASS_BULK
										       : CLASS_ENTRIES;
}

/* Each byte of a bulk frame makes up for LOG_SHARE bytes of log entries. */
static void count_shares(struct send_queues *w, enum traffic_class class, size_t size)
{
	if (class == CLASS_ENTRIES && waits(w, CLASS_BULK))
		w->ahead += size;
	else if (class == CLASS_BULK)
		w->ahead -= LOG_SHARE * size < w->ahead ? LOG_SHARE * size : w->ahead;
}

bool send_queues_next(struct send_queues *w, struct buf *out)
{
	enum traffic_class class = pick(w);
	struct class_queue *q = &w->of[class];
	size_t start, whole, size;

	if (!waits(w, class))
		return false;
	start = frame_begin(out);
	size = whole = rope_size(first_of(q));
	if (whole > SEND_QUEUES_PIECE_BYTES) {
		size = MIN(whole - q->sent, SEND_QUEUES_PIECE_BYTES);
		wire_put_u8(out, PEER_PIECE);
		peer_piece_put(out, &(struct peer_piece){ (uint8_t)class, q->sent + size == whole });
	}
	assert(q->sent + size <= whole);
	rope_copy(first_of(q), q->sent, size, out);
	frame_end(out, start);
	q->sent += size;
	q->unsent -= size;
	count_shares(w, class, size);
	if (q->sent == whole)
		drop_first(w, q);
	return true;
}

void parts_free(struct frame_parts *p)
{
	for (int i = 0; i < CLASS_COUNT; i++)
		buf_free(&p->of[i]);
}

void parts_drop(struct frame_parts *p, struct bytes whole)
{
	for (int i = 0; i < CLASS_COUNT; i++) {
		if (p->of[i].data != whole.data)
			continue;
		buf_clear(&p->of[i]);
		if (p->of[i].cap > KEEP_BYTES_MAX)
			buf_free(&p->of[i]);
		return;
	}
}

bool parts_take(struct frame_parts *p, struct bytes piece, struct bytes *whole)
{
	struct reader r = reader_of(bytes_from(piece, 1));
	struct peer_piece m;
	struct buf *b;

	*whole = (struct bytes){ 0 };
	if (!peer_piece_get(&r, &m) || m.class >= CLASS_COUNT)
		return false;
	b = &p->of[m.class];
	/* The pieces together have the same limit as a frame that comes whole. */
	if (r.left == 0 || b->size + r.left > PEER_FRAME_BYTES_TAKEN)
		return false;
	buf_append(b, bytes_of(r.at, r.left));
	if (m.last != 0)
		*whole = buf_bytes(b);
	return true;
}
