#ifndef WORKER_KV_FORMAT_BYLINE_H
#define WORKER_KV_FORMAT_BYLINE_H

#include "common/wire.h"

/*
 * A byline says when and by whom a key was changed (docs/decisions/0111). Records, the window and results carry it encoded, and
 * empty bytes stand for "none": the change is older than FEATURE_LEVEL_BYLINES, or came from etcd.
 *
 * The encoding is a head of six bytes, which has the time and the bit of an expiry, and then the author's name. So the name is
 * withheld by cutting it off. The name of a person is followed by a zero byte, which no name has, and by that of the issuer.
 */
struct byline {
	uint64_t wall_ms; /* the leader's Unix time; 0: not known */
	bool is_expiry; /* a lease or a time to live has run out */
	struct bytes author; /* encoded (byline_put_author()); empty: none, or withheld */
};

#define BYLINE_HEAD_BYTES 6
#define BYLINE_EXPIRY (UINT64_C(1) << 47) /* in the head; the time is below it */

static inline void byline_put(struct buf *b, const struct byline *m)
{
	const uint64_t head =
	    (m->wall_ms < BYLINE_EXPIRY ? m->wall_ms : 0) | (m->is_expiry ? BYLINE_EXPIRY : 0);

	wire_store_u64(buf_reserve(b, sizeof(head)), head);
	b->size += BYLINE_HEAD_BYTES;
	buf_append(b, m->author);
}

/* The result borrows the name. It is all zeros if there is no byline. */
static inline struct byline byline_of(struct bytes encoded)
{
	uint64_t head = 0;

	if (encoded.size < BYLINE_HEAD_BYTES)
		return (struct byline){ 0 };
	for (size_t i = BYLINE_HEAD_BYTES; i-- > 0;)
		head = (head << 8U) | encoded.data[i];
	return (struct byline){ head & ~BYLINE_EXPIRY, (head & BYLINE_EXPIRY) != 0,
		bytes_from(encoded, BYLINE_HEAD_BYTES) };
}

struct author {
	struct bytes name;
	struct bytes issuer; /* empty: the name is that of a principal */
};

static inline void byline_put_author(struct buf *b, struct author a)
{
	buf_append(b, a.name);
	if (a.issuer.size > 0)
		wire_put_u8(b, 0);
	buf_append(b, a.issuer);
}

/* Borrows. */
static inline struct author byline_author(const struct byline *b)
{
	const uint8_t *zero = b->author.size > 0 ? memchr(b->author.data, 0, b->author.size) : NULL;
	const size_t size = zero != NULL ? (size_t)(zero - b->author.data) : b->author.size;

	return (struct author){ bytes_of(b->author.data, size),
		zero != NULL ? bytes_of(zero + 1, b->author.size - size - 1) : bytes_of(NULL, 0) };
}

/* Returns what a reader gets of an encoded byline. */
static inline struct bytes byline_shown(struct bytes encoded, bool hides_author)
{
	return hides_author && encoded.size > BYLINE_HEAD_BYTES ? bytes_of(encoded.data, BYLINE_HEAD_BYTES)
								: encoded;
}

#endif
