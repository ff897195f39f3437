#ifndef TESTS_COMMON_HTTP_SERVED_H
#define TESTS_COMMON_HTTP_SERVED_H

#include "worker/http/server.h"

/*
 * A cmocka fixture with the HTTP server and its clients in one process. The server's answer repeats the request.
 * Special paths: "/later" is answered when the test says so, "/big" has an answer that is larger than any socket's
 * buffer, "/none" is answered 304, and "/pass" may pass a paused server. "/slow" blocks the loop for 10 ms.
 * On HTTP/2, "/stream" is like "/later" with a streamed request.
 */
#define BIG_BYTES ((size_t)4 * 1024 * 1024)
#define BODY_MAX 1000

struct fixture {
	struct loop *loop;
	struct loop_timer *tick;
	struct server *server;
	struct response response;
	struct exchange *later;
	struct buf seen; /* one line for each request */
	const struct service *service; /* of the last request */
	uint64_t gone; /* the last tag */
	unsigned gones;
	struct buf pieces; /* of streamed requests, with a "$" for each end */
	unsigned flows; /* how often a client has made space for more */
	unsigned empties;
	size_t body_max;
	uint8_t *big;
};

#define LATER_TAG 4711 /* the tag of the request for "/later" */

/* Answers a request. f->later has the last one for "/later". */
void answer(struct fixture *f, struct exchange *x, int status, struct bytes body);

/* Options with which no timeout ends a connection. */
struct server_options calm(void);
struct fixture *served_open(const struct server_options *o);
void served_close(struct fixture *f);
/* Runs one turn of the loop, or several within a millisecond. */
void served_turn(struct fixture *f);

/* Returns the client's end of a connection to the server; the caller closes it. */
int connect_client(struct fixture *f);
void say(int fd, struct bytes what);
/* Reads the available data. False when the other end has closed. */
bool hear(int fd, struct buf *heard);
/* Runs the loop until "/later" was requested. */
void expect_later(struct fixture *f);
/* Runs the loop until the client has received exactly this text, not counting the date, or until it is certain that
 * it never will. */
void served_expect(struct fixture *f, int fd, const char *wanted);
/* Runs the loop until the server has closed the connection without sending more. Closes the socket. */
void expect_end(struct fixture *f, int fd);

#define FIXED_HEADERS                                                                                        \
	"Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\nContent-Security-Policy: sandbox; "   \
	"default-src 'none'; style-src 'unsafe-inline'\r\n"
#define OK(size, body) "HTTP/1.1 200 OK\r\n" FIXED_HEADERS "Content-Length: " size "\r\n\r\n" body
#define CLOSING(status, size, body)                                                                          \
	"HTTP/1.1 " status "\r\n" FIXED_HEADERS "Content-Length: " size "\r\nConnection: close\r\n\r\n" body
#define REFUSED CLOSING("400 Bad Request", "11", "bad_request")

#endif
