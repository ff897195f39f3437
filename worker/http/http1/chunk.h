#ifndef WORKER_HTTP_HTTP1_CHUNK_H
#define WORKER_HTTP_HTTP1_CHUNK_H

#include "common/buf.h"

/*
 * A decoder for the chunked transfer coding (RFC 9112 §7.1). It skips chunk extensions and trailers. A trailer that would have a
 * meaning as a header is refused: its sender may rely on it, or a proxy may make a header of it.
 *
 * Debian's libhttp-parser is too lenient for this. It accepts any two bytes as the end of a chunk, and a LF within an
 * extension. A proxy and this server could then see different requests in one stream (request smuggling).
 */

/* The limit for the line of each chunk's size, and for all trailers together. */
#define CHUNK_LINES_BYTES_MAX (32 * 1024)

enum chunk_state {
	CHUNK_SIZE, /* must be zero, because zeroed memory is a decoder at its start */
	CHUNK_BLANKS, /* between the size and an extension */
	CHUNK_EXTENSION,
	CHUNK_SIZE_LF,
	CHUNK_DATA,
	CHUNK_DATA_CR,
	CHUNK_DATA_LF,
	CHUNK_TRAILER_NAME, /* or the empty line at the end */
	CHUNK_TRAILER_VALUE,
	CHUNK_TRAILER_LF,
	CHUNK_END_LF,
};

struct chunks {
	enum chunk_state state;
	uint64_t left; /* bytes of the current chunk that are still to come */
	unsigned line_bytes; /* length of its size line so far, or of the trailers */
	uint8_t name[24]; /* the beginning of the current trailer */
	uint8_t name_bytes;
	const char *why; /* after CHUNK_BAD and CHUNK_TOO_LONG; static memory */
};

enum chunk_result {
	CHUNK_MORE,
	CHUNK_DONE,
	CHUNK_BAD,
	CHUNK_TOO_LARGE, /* the body */
	CHUNK_TOO_LONG, /* the trailers */
};

/* Decodes `in`, appends the data to *body, and sets *used to the number of bytes consumed. After CHUNK_DONE the next
 * request begins. Returns CHUNK_TOO_LARGE as soon as the size of a chunk shows that the body will exceed `max`
 * bytes. */
enum chunk_result chunks_decode(
    struct chunks *c, struct bytes in, size_t *used, struct buf *body, size_t max);

#endif
