#ifndef TESTS_COMMON_HTTP2_CLIENT_H
#define TESTS_COMMON_HTTP2_CLIENT_H

#include <nghttp2/nghttp2.h>

#include "tests/common/http_served.h"

/*
 * An HTTP/2 client of the fixture that sends any frames, right or wrong. It gives no credit and answers nothing by itself.
 * Frames are queued, and leave together. What the server sends becomes lines:
 *
 *   1 HEADERS :status=200 content-length=3     without the headers that every answer has
 *   1 DATA abc END                             only the size if it is above 64 bytes
 *   1 RST 8     0 GOAWAY last=1 code=0     0 PING     0 PONG     CLOSED
 *
 * SETTINGS and WINDOW_UPDATE make no lines.
 */
#define CLIENT_STREAMS_COUNTED 32

struct client {
	struct fixture *f;
	int fd;
	nghttp2_hd_deflater *deflater;
	nghttp2_hd_inflater *inflater;
	struct buf out, in, lines;
	uint8_t ping[8]; /* of the server's last PING */
	/* For the first streams, by their ids. Credit is the sum of the WINDOW_UPDATE frames. */
	size_t data[CLIENT_STREAMS_COUNTED], credit[CLIENT_STREAMS_COUNTED];
	size_t ends; /* of all streams */
	bool deaf; /* set by the test: it reads nothing */
	bool closed;
};

/* What the server lets a client send on a new stream. */
#define CLIENT_STREAM_WINDOW ((size_t)48 * 1024)

/* Connects, and exchanges settings. `window` is what the server may send on each stream, and at least that on all. */
struct client *client_open(struct fixture *f, uint32_t window);
void client_close(struct client *c);

void client_frame(struct client *c, uint8_t type, uint8_t flags, int32_t id, struct bytes payload);
/* A frame whose payload is one number: RST_STREAM or WINDOW_UPDATE. */
void client_number(struct client *c, uint8_t type, int32_t id, uint32_t number);
/* `fields` are "name=value", with a '|' between them. */
void client_fields(struct client *c, int32_t id, bool ends, const char *fields);
/* The head of a request. `more` has further fields, each after a '|'. */
void client_ask(
    struct client *c, int32_t id, bool ends, const char *method, const char *path, const char *more);
void client_get(struct client *c, int32_t id, const char *path);
/* DATA frames with this many zeros. */
void client_zeros(struct client *c, int32_t id, size_t size, bool ends);

/* Sends what is queued, and runs the loop until nothing moves any more. */
void client_settle(struct client *c);
/* Settles, and runs the loop until the lines are as long as these. Compares, and forgets them. */
void client_expect(struct client *c, const char *lines);
/* Runs the loop until the lines contain this text. Forgets them. */
void client_await(struct client *c, const char *text);

#endif
