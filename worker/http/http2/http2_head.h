#ifndef WORKER_HTTP_HTTP2_HTTP2_HEAD_H
#define WORKER_HTTP_HTTP2_HTTP2_HEAD_H

#include "common/err.h"
#include "worker/http/message/message.h"

/*
 * Collects the head of an HTTP/2 request, and checks it by RFC 9113 §8.2 and §8.3. The functions are pure.
 *
 * nghttp2's own checks are off, because they refuse etcd's clients, whose :authority may be a URL or a path. Here it may be
 * any header's value. It becomes the header "host". Cookies are left out: nothing reads them, and browsers send each as a
 * header of its own.
 *
 * Zeroed memory is an empty head.
 */
struct http2_head {
	struct buf fields; /* for each: a struct field_sizes, the name and the value; may contain a token */
	size_t bytes; /* that HTTP/1.1 would take for it */
	size_t count; /* of the headers that a request will have */
	unsigned seen; /* bits of enum field_kind */
	enum method method;
	bool is_options, is_asterisk; /* the method is OPTIONS; the target is "*" */
	bool is_https; /* by its :scheme */
	bool has_length, expects_continue;
	bool is_grpc; /* by its method and its Content-Type */
	bool is_compressed; /* by its grpc-encoding */
	uint64_t length;
	/* The first one; later fields are still collected, so that the refusal can depend on them. */
	enum err error;
	const char *why; /* static memory */
};

/* Copies a field. */
void http2_head_add(struct http2_head *h, struct bytes name, struct bytes value);
/* Call it after the last field. */
void http2_head_end(struct http2_head *h);
/* Checks a trailer of the request, which is not kept. */
void http2_head_add_trailer(struct http2_head *h, struct bytes name, struct bytes value);
/* Notes an error, unless there is one. Borrows `why`. */
void http2_head_fail(struct http2_head *h, enum err e, const char *why);
/* The request borrows from the head, and its body is empty. After an error it has the fields that were valid. */
void http2_head_request(const struct http2_head *h, struct request *q);
/* Wipes and frees the fields. The other members stay. */
void http2_head_release(struct http2_head *h);

#endif
