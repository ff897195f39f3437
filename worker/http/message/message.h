#ifndef WORKER_HTTP_MESSAGE_MESSAGE_H
#define WORKER_HTTP_MESSAGE_MESSAGE_H

#include "common/text/text.h"

/*
 * Requests and responses in the form that dialects use, without connection and framing.
 */
enum method {
	METHOD_GET,
	METHOD_HEAD,
	METHOD_PUT,
	METHOD_POST,
	METHOD_DELETE,
	METHOD_OTHER,
	METHOD_ANY, /* for routes only */
};

/* Returns a name such as "GET"; "?" for METHOD_OTHER, "any" for METHOD_ANY. Static memory. */
const char *method_name(enum method m);

/* Returns a phrase such as "Not Found", or "" if code.def lacks the status. Static memory. */
const char *status_reason(int status);

#define REQUEST_HEADERS_MAX 64

struct header {
	struct bytes name, value; /* the value has no blanks around it */
};

/* Headers and trailers that are to be sent are kept as lines, "Name: value" and CRLF, which HTTP/1.1 sends as they are. */

/* Appends a line. Returns false and appends nothing if a header must not have that value. The name must be valid. */
bool header_put(struct buf *lines, const char *name, struct bytes value);
/* Removes the first line, and borrows its name and value. Returns false at the end. */
bool header_next(struct bytes *lines, struct header *out);

/* Borrows from the received bytes. Valid only during the call that it is passed to. */
struct request {
	enum method method;
	struct bytes path, query; /* still percent-encoded; the path begins with '/' */
	struct bytes body;
	/* A Bloom filter, inverted: no header has a name whose field_name_bit() is set here. So 0 rules out nothing. */
	uint64_t absent;
	size_t header_count;
	struct header headers[REQUEST_HEADERS_MAX];
};

/* Removes the target, the headers and the body. */
void request_clear(struct request *q);
/* Borrows name and value. There must be room. */
static inline void request_add_header(struct request *q, struct bytes name, struct bytes value);
/* False: it has no header with that name. Most names that a request is asked for are ruled out in this way. */
static inline bool request_may_have(const struct request *q, const char *name);
/* Returns the value of the first header with that name, or NULL. */
static inline const struct bytes *request_header(const struct request *q, const char *name);
/* The same, without the filter. */
const struct bytes *request_search_header(const struct request *q, struct bytes name);
/* Returns how many headers have that name. */
size_t request_header_count(const struct request *q, const char *name);

/* Where a byte may stand. */
enum byte_class {
	BYTE_OF_VALUE = 1, /* of a header (RFC 9110 §5.5) */
	BYTE_OF_TOKEN = 2, /* such as a method or the name of a header (RFC 9110 §5.6.2) */
};
extern const uint8_t field_byte_classes[256];

static inline bool field_is_token_byte(uint8_t byte);
bool field_is_token(struct bytes text);
/* Would a trailer with this name have a meaning as a header? Ignoring it could give a wrong result, so it is refused. */
bool field_is_header_only(struct bytes name);
#define FIELD_HEADER_ONLY_TEXT                                                                               \
	"a trailer cannot give a condition, a credential, the host, or the length or type of the body; "     \
	"send a header"

/* The elements of all headers with one name, which are one list. Set the first two fields, and zero the rest. */
struct field_list {
	const struct request *q;
	const char *name;
	size_t header;
	struct bytes rest;
};

/* Borrows the next element that is not empty. Returns false at the end. Not for elements with quoted commas. */
bool field_list_next(struct field_list *l, struct bytes *element);

/* Zeroed memory is an empty response. After response_clear() it can be used again. */
struct response {
	int status;
	struct buf head; /* header lines, each with its CRLF; the server adds framing and date */
	struct buf trailers; /* lines like those of `head`, for exchange_answer(); only HTTP/2 sends them */
	struct bytes body; /* borrowed; must stay valid until the response has been sent */
	struct buf own; /* a buffer for the body, see response_own_body() */
	struct buf *movable; /* holds exactly the body, and the server may take its memory; or NULL */
	bool secret; /* exchange_answer() wipes `own`, and its copies once they are sent */
	bool own_policy; /* `head` has a Content-Security-Policy, in place of the sandbox */
	bool bare; /* on HTTP/2 the server adds no header to `head`, not even the length: for gRPC */
	bool stream; /* the body follows in pieces (exchange_begin()) */
};

void response_clear(struct response *r);
void response_free(struct response *r);
/* Adds a header. Name and value must be known to be valid. */
void response_header(struct response *r, const char *name, const char *value);
static inline void response_header_number(struct response *r, const char *name, uint64_t value);
/* Adds a header with a value from outside this program. Returns false and adds nothing if a header must not have that
 * value. */
bool response_header_bytes(struct response *r, const char *name, struct bytes value);
/* Adds the header ETag: "REVISION". */
void response_etag(struct response *r, uint64_t revision);
/* Makes the contents of r->own the body. */
void response_own_body(struct response *r);

/* --- inline, because each request calls them many times --- */

/* Hashes a name to one bit, ignoring case. */
static inline uint64_t field_name_bit(struct bytes name)
{
	return name.size == 0 ? 1 : UINT64_C(1) << (name.size + 51 * (size_t)(name.data[0] | 0x20)) % 64;
}

static inline bool field_is_token_byte(uint8_t byte)
{
	return (field_byte_classes[byte] & BYTE_OF_TOKEN) != 0;
}

static inline void request_add_header(struct request *q, struct bytes name, struct bytes value)
{
	q->absent &= ~field_name_bit(name);
	q->headers[q->header_count++] = (struct header){ name, value };
}

static inline bool request_may_have(const struct request *q, const char *name)
{
	return (q->absent & field_name_bit(bytes_text(name))) == 0;
}

static inline const struct bytes *request_header(const struct request *q, const char *name)
{
	return request_may_have(q, name) ? request_search_header(q, bytes_text(name)) : NULL;
}

static inline void response_header_number(struct response *r, const char *name, uint64_t value)
{
	buf_append_text(&r->head, name);
	buf_append_text(&r->head, ": ");
	text_put_number(&r->head, value);
	buf_append_text(&r->head, "\r\n");
}

#endif
