#include "worker/http/http2/http2_head.h"

#include <string.h>
#include <strings.h>

#include "common/text/text.h"
#include "worker/http/message/head.h"
#include "worker/http/server.h"

/* Enough for the head of a usual request. */
#define FIRST_FIELDS_BYTES 512

/* The ": " and the CRLF of a line. */
#define LINE_EXTRA_BYTES 4

enum field_kind {
	FIELD_METHOD = 1,
	FIELD_SCHEME = 2,
	FIELD_PATH = 4,
	FIELD_AUTHORITY = 8,
	FIELD_HOST = 16,
	FIELD_REGULAR = 32, /* any whose name has no colon */
};

struct field_sizes {
	uint16_t name, value;
};

_Static_assert(SERVER_HEAD_BYTES_MAX <= UINT16_MAX, "the sizes of a field must fit");

void http2_head_fail(struct http2_head *h, enum err e, const char *why)
{
	if (h->error != ERR_OK)
		return;
	h->error = e;
	h->why = why;
}

/* Returns false, for its callers to return. */
static bool refuse_field(struct http2_head *h, const char *why)
{
	http2_head_fail(h, ERR_BAD_REQUEST, why);
	return false;
}

void http2_head_release(struct http2_head *h)
{
	buf_wipe(&h->fields);
	buf_free(&h->fields);
}

static void keep_field(struct http2_head *h, struct bytes name, struct bytes value)
{
	const struct field_sizes sizes = { (uint16_t)name.size, (uint16_t)value.size };
	size_t needed = h->fields.size + sizeof(sizes) + name.size + value.size;

	/* Growing in place could leave a copy of a token behind. */
	if (needed > h->fields.cap) {
		struct buf larger = { 0 };

		buf_reserve_exactly(&larger, needed < FIRST_FIELDS_BYTES ? FIRST_FIELDS_BYTES : 2 * needed);
		buf_append(&larger, buf_bytes(&h->fields));
		http2_head_release(h);
		h->fields = larger;
	}
	buf_append(&h->fields, bytes_of(&sizes, sizeof(sizes)));
	buf_append(&h->fields, name);
	buf_append(&h->fields, value);
}

/* Borrows the field at this offset, and moves the offset behind it. Returns false at the end. */
static bool next_kept_field(const struct http2_head *h, size_t *at, struct header *field)
{
	struct field_sizes sizes;

	if (*at >= h->fields.size)
		return false;
	memcpy(&sizes, h->fields.data + *at, sizeof(sizes));
	field->name = bytes_of(h->fields.data + *at + sizeof(sizes), sizes.name);
	field->value = bytes_of(field->name.data + sizes.name, sizes.value);
	*at += sizeof(sizes) + sizes.name + sizes.value;
	return true;
}

static void keep_header(struct http2_head *h, struct bytes name, struct bytes value)
{
	if (h->count == REQUEST_HEADERS_MAX) {
		http2_head_fail(h, ERR_HEADER_TOO_LARGE, HEAD_TOO_MANY_TEXT);
		return;
	}
	h->count++;
	keep_field(h, name, value);
}

/* --- pseudo-headers --- */

static bool is_field(struct bytes name, const char *word)
{
	return name.size == strlen(word) && memcmp(name.data, word, name.size) == 0;
}

static bool check_path(struct http2_head *h, struct bytes path)
{
	if (path.size == 0 || path.data[0] != '/')
		return refuse_field(h, HEAD_BAD_PATH_TEXT);
	if (bytes_has(path, '#'))
		return refuse_field(h, HEAD_FRAGMENT_TEXT);
	if (bytes_has(path, ' ') || bytes_has(path, '\t'))
		return refuse_field(h, "the target of the request contains a blank; write it as %20");
	return true;
}

/* Returns true if the field is the first of its kind, and in its place. */
static bool admit_pseudo(struct http2_head *h, enum field_kind kind)
{
	if ((h->seen & (kind | FIELD_REGULAR)) != 0)
		return refuse_field(h, "a pseudo-header is repeated, or follows a header");
	h->seen |= kind;
	return true;
}

static void parse_method_field(struct http2_head *h, struct bytes value)
{
	h->method = head_method(value);
	h->is_options = is_field(value, "OPTIONS");
	if (h->method == METHOD_OTHER && !field_is_token(value))
		refuse_field(h, "the method contains a forbidden byte");
}

static void add_pseudo(struct http2_head *h, struct bytes name, struct bytes value)
{
	if (is_field(name, ":method")) {
		if (admit_pseudo(h, FIELD_METHOD))
			parse_method_field(h, value);
	} else if (is_field(name, ":path")) {
		if (!admit_pseudo(h, FIELD_PATH))
			return;
		h->is_asterisk = is_field(value, "*");
		if (h->is_asterisk || check_path(h, value))
			keep_field(h, name, h->is_asterisk ? bytes_text("/") : value);
	} else if (is_field(name, ":authority")) {
		if (admit_pseudo(h, FIELD_AUTHORITY))
			keep_header(h, bytes_text("host"), text_trim(value));
	} else if (is_field(name, ":scheme")) {
		if (admit_pseudo(h, FIELD_SCHEME))
			h->is_https = text_is(value, "https");
	} else {
		refuse_field(
		    h, "the only pseudo-headers accepted are :method, :scheme, :authority and :path");
	}
}

/* --- headers --- */

static bool check_name(struct http2_head *h, struct bytes name)
{
	for (size_t i = 0; i < name.size; i++) {
		uint8_t byte = name.data[i];

		if ((byte >= 'a' && byte <= 'z') || byte == '-')
			continue;
		if (byte >= 'A' && byte <= 'Z')
			return refuse_field(h, "in HTTP/2 the name of a header must be in lower case");
		if (!field_is_token_byte(byte))
			return refuse_field(h, HEAD_BAD_NAME_TEXT);
	}
	return name.size > 0 || refuse_field(h, HEAD_BAD_NAME_TEXT);
}

static bool is_about_connection(struct bytes name, struct bytes value)
{
	return is_field(name, "connection") || is_field(name, "keep-alive") ||
	       is_field(name, "proxy-connection") || is_field(name, "transfer-encoding") ||
	       is_field(name, "upgrade") || (is_field(name, "te") && !text_is(value, "trailers"));
}

static bool parse_length_field(struct http2_head *h, struct bytes value)
{
	while (value.size > 1 && value.data[0] == '0')
		value = bytes_from(value, 1);
	if (h->has_length || !text_number(value, &h->length))
		return refuse_field(h, "Content-Length must be one number");
	h->has_length = true;
	return true;
}

/* Returns the first header of this name that was kept; empty if there is none. */
static struct bytes find_kept_field(const struct http2_head *h, const char *name)
{
	struct header field;

	for (size_t at = 0; next_kept_field(h, &at, &field);)
		if (is_field(field.name, name))
			return field.value;
	return bytes_text("");
}

static struct bytes without_default_port(const struct http2_head *h, struct bytes authority)
{
	struct bytes port = bytes_text(h->is_https ? ":443" : ":80");
	size_t before = authority.size - port.size;

	return authority.size > port.size && bytes_equal(bytes_of(authority.data + before, port.size), port)
		   ? bytes_of(authority.data, before)
		   : authority;
}

static bool names_the_authority(const struct http2_head *h, struct bytes host)
{
	struct bytes authority = without_default_port(h, find_kept_field(h, "host"));

	host = without_default_port(h, host);
	return host.size == authority.size &&
	       (host.size == 0 ||
		   strncasecmp((const char *)host.data, (const char *)authority.data, host.size) == 0);
}

/* :authority counts in its place, and a proxy must not have read another name (RFC 9113 §8.3.1). */
static bool check_host_field(struct http2_head *h, struct bytes value)
{
	if ((h->seen & FIELD_HOST) != 0)
		return refuse_field(h, "a request may have only one Host header");
	h->seen |= FIELD_HOST;
	if ((h->seen & FIELD_AUTHORITY) == 0)
		return true;
	if (!names_the_authority(h, value))
		refuse_field(h, "the Host header contradicts :authority");
	return false;
}

static bool check_value(struct http2_head *h, struct bytes value)
{
	return head_is_value(value) || refuse_field(h, HEAD_BAD_VALUE_TEXT);
}

/* Returns true if the header is to be kept. */
static bool examine_header(struct http2_head *h, struct bytes name, struct bytes value)
{
	if (is_about_connection(name, value))
		return refuse_field(h,
		    "HTTP/2 forbids headers about the connection, such as Connection and Transfer-Encoding");
	if (is_field(name, "content-length"))
		return parse_length_field(h, value);
	if (is_field(name, "host"))
		return check_host_field(h, value);
	if (is_field(name, "content-type"))
		h->is_grpc = h->method == METHOD_POST && bytes_begins(value, bytes_text("application/grpc"));
	if (is_field(name, "grpc-encoding"))
		h->is_compressed = !text_is(value, "identity");
	if (is_field(name, "expect") && value.size > 0) {
		if (!text_is(value, "100-continue"))
			return refuse_field(h, HEAD_BAD_EXPECT_TEXT);
		h->expects_continue = true;
	}
	return !is_field(name, "cookie");
}

void http2_head_add(struct http2_head *h, struct bytes name, struct bytes value)
{
	h->bytes += name.size + value.size + LINE_EXTRA_BYTES;
	if (h->bytes > SERVER_HEAD_BYTES_MAX) {
		http2_head_fail(h, is_field(name, ":path") ? ERR_KEY_TOO_LONG : ERR_HEADER_TOO_LARGE,
		    HEAD_TOO_LARGE_TEXT);
		return;
	}
	if (!check_value(h, value))
		return;
	if (name.size > 0 && name.data[0] == ':') {
		add_pseudo(h, name, value);
	} else {
		h->seen |= FIELD_REGULAR;
		/* RFC 9113 §8.2.1 forbids blanks at the ends, but curl passes on those that a script has left there. */
		value = text_trim(value);
		if (check_name(h, name) && examine_header(h, name, value))
			keep_header(h, name, value);
	}
}

void http2_head_end(struct http2_head *h)
{
	const unsigned needed = FIELD_METHOD | FIELD_SCHEME | FIELD_PATH;

	if ((h->seen & needed) != needed)
		refuse_field(h, "a request needs :method, :scheme and :path");
	if (h->is_asterisk && !h->is_options)
		refuse_field(h, HEAD_BAD_PATH_TEXT);
}

void http2_head_add_trailer(struct http2_head *h, struct bytes name, struct bytes value)
{
	if (check_value(h, value) && check_name(h, name) && field_is_header_only(name))
		refuse_field(h, FIELD_HEADER_ONLY_TEXT);
}

void http2_head_request(const struct http2_head *h, struct request *q)
{
	struct header field;

	request_clear(q);
	q->method = (h->seen & FIELD_METHOD) != 0 ? h->method : METHOD_OTHER;
	for (size_t at = 0; next_kept_field(h, &at, &field);) {
		if (field.name.data[0] == ':')
			head_split_target(field.value, q);
		else
			request_add_header(q, field.name, field.value);
	}
}
