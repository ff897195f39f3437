#ifndef WORKER_HTTP_MESSAGE_HEAD_H
#define WORKER_HTTP_MESSAGE_HEAD_H

#include "common/err.h"
#include "worker/http/message/message.h"

/*
 * Parses the head of a request: its request line and headers. The functions are pure. Only head.c uses the HTTP
 * library.
 *
 * The library accepts some malformed requests. A proxy and this server could then disagree about where a request ends
 * (request smuggling). So a request is refused if it has a bare LF, a folded line, a blank in a header name, two Host
 * or Content-Length headers, both Content-Length and Transfer-Encoding, or any transfer coding but chunked.
 */

/* HTTP/2 refuses a head with the same sentences. The first gives no size, because an unknown part has not arrived yet. */
#define HEAD_TOO_LARGE_TEXT "the head of the request has more than 32768 bytes (32 KiB), which is the limit"
#define HEAD_TOO_MANY_TEXT "the request has more than 64 headers, the limit"
#define HEAD_BAD_NAME_TEXT "the name of a header contains a forbidden byte"
#define HEAD_BAD_VALUE_TEXT "the value of a header contains a forbidden byte"
#define HEAD_BAD_PATH_TEXT "the target of the request is not a path that begins with '/'"
#define HEAD_FRAGMENT_TEXT "the target of the request contains a '#'; write it as %23"
#define HEAD_BAD_EXPECT_TEXT "the only Expect accepted is 100-continue"

/* The progress of head_find(). Begin with zeroed memory. */
struct head_search {
	size_t at, line; /* where to continue, and where the current line begins */
};

enum head_found { HEAD_MORE, HEAD_WHOLE, HEAD_BAD };

/* Looks for the end of the head that `data` begins with. HEAD_MORE: the head is incomplete; call again with the same
 * bytes and those that follow. HEAD_WHOLE: the head has *size bytes. HEAD_BAD: it has a bare LF or a folded line. */
enum head_found head_find(struct head_search *s, struct bytes data, size_t *size);

/* May a header have this value (RFC 9110 §5.5)? */
bool head_is_value(struct bytes value);
/* Returns METHOD_OTHER for any name that has no constant of its own. */
enum method head_method(struct bytes name);
/* Sets the path and the query of the request, which borrow from the target. An empty path means "/". */
void head_split_target(struct bytes target, struct request *q);

struct framing {
	uint64_t body_bytes; /* when not chunked */
	bool chunked;
	bool keep_alive;
	bool http_1_0;
	bool expects_continue;
};

/* Parses a complete head. The request borrows from `head`, and its body is empty. On ERR_BAD_REQUEST and
 * ERR_HEADER_TOO_LARGE, *why explains the error (static memory). The request then has the parts that were parsed before
 * the error, so that the answer can depend on the method. */
enum err head_parse(struct bytes head, struct request *q, struct framing *f, const char **why);

#endif
