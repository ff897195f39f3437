#include "worker/http/message/head.h"

#include <ctype.h>
#include <http_parser.h>
#include <string.h>

#include "common/threshold.h"
#include "common/text/text.h"

#define VECTOR_BYTES 16
#define LONG_LINE_BYTES threshold(256, 32)
#define AUTHORIZATION_START "authorization: "

enum head_found head_find(struct head_search *s, struct bytes data, size_t *size)
{
	const uint8_t *lf;

	while (s->at < data.size && (lf = memchr(data.data + s->at, '\n', data.size - s->at)) != NULL) {
		size_t at = (size_t)(lf - data.data);
		uint8_t first = data.data[s->line];

		if (at == s->line || lf[-1] != '\r' || first == ' ' || first == '\t')
			return HEAD_BAD;
		if (at == s->line + 1) {
			*size = at + 1;
			return HEAD_WHOLE;
		}
		s->at = s->line = at + 1;
	}
	s->at = data.size;
	return HEAD_MORE;
}

struct parse {
	struct request *q;
	struct framing *f;
	struct bytes method, target;
	const char *why;
	enum err error;
	bool complete;
};

static int refuse_parse(struct parse *p, enum err e, const char *why)
{
	p->error = e;
	p->why = why;
	return 1;
}

static int on_url(http_parser *parser, const char *at, size_t size)
{
	struct parse *p = parser->data;

	p->target = bytes_of(at, size);
	return 0;
}

static int on_header_field(http_parser *parser, const char *at, size_t size)
{
	struct parse *p = parser->data;

	if (p->q->header_count == REQUEST_HEADERS_MAX)
		return refuse_parse(p, ERR_HEADER_TOO_LARGE, HEAD_TOO_MANY_TEXT);
	/* Debian's build of the library accepts blanks too. */
	if (!field_is_token(bytes_of(at, size)))
		return refuse_parse(p, ERR_BAD_REQUEST, HEAD_BAD_NAME_TEXT);
	request_add_header(p->q, bytes_of(at, size), (struct bytes){ 0 });
	return 0;
}

static inline bool has_control_byte(const uint8_t *at, size_t size)
{
	uint8_t found = 0;

	for (size_t i = 0; i < size; i++)
		found |= (uint8_t)(((at[i] < ' ') & (at[i] != '\t')) | (at[i] == 0x7f));
	return found != 0;
}

/* RFC 9110 §5.5. The library accepts a control character at the beginning of a value. */
bool head_is_value(struct bytes value)
{
	size_t at = 0;

	/* The compiler checks a part of a fixed size with a few vector instructions. A token has several such parts. */
	for (; value.size - at >= VECTOR_BYTES; at += VECTOR_BYTES)
		if (has_control_byte(value.data + at, VECTOR_BYTES))
			return false;
	return !has_control_byte(value.data + at, value.size - at);
}

static int on_header_value(http_parser *parser, const char *at, size_t size)
{
	struct parse *p = parser->data;

	if (!head_is_value(bytes_of(at, size)))
		return refuse_parse(p, ERR_BAD_REQUEST, HEAD_BAD_VALUE_TEXT);
	/* The library adds an empty part where parse_lines() has left out blanks. */
	if (size > 0)
		p->q->headers[p->q->header_count - 1].value = text_trim(bytes_of(at, size));
	return 0;
}

enum method head_method(struct bytes name)
{
	for (int m = 0; m < METHOD_OTHER; m++)
		if (bytes_equal(name, bytes_text(method_name((enum method)m))))
			return (enum method)m;
	return METHOD_OTHER;
}

static bool skip_target_scheme(struct bytes *target, const char *scheme)
{
	size_t size = strlen(scheme);

	if (target->size <= size || !text_is(bytes_of(target->data, size), scheme))
		return false;
	*target = bytes_from(*target, size);
	return true;
}

/* Removes the authority from the front of the target. It takes the place of the Host header (RFC 9112 §3.2.2). */
static void take_authority(struct request *q, struct bytes *target)
{
	size_t host = 0, end = 0;

	for (; end < target->size && target->data[end] != '/' && target->data[end] != '?'; end++)
		if (target->data[end] == '@')
			host = end + 1;
	for (size_t i = 0; i < q->header_count; i++)
		if (text_is(q->headers[i].name, "host"))
			q->headers[i].value = bytes_between(*target, host, end);
	*target = bytes_from(*target, end);
}

void head_split_target(struct bytes target, struct request *q)
{
	const uint8_t *mark;

	q->path = target;
	if ((mark = memchr(target.data, '?', target.size)) != NULL) {
		q->path.size = (size_t)(mark - target.data);
		q->query = bytes_of(mark + 1, target.size - q->path.size - 1);
	}
	if (q->path.size == 0)
		q->path = bytes_text("/");
}

/* Splits "/path?query" or "http://host/path?query" into path and query. An empty path, and the "*" of OPTIONS, mean "/". */
static int split_target(struct parse *p)
{
	struct bytes target = p->target;

	if (target.size == 0)
		return refuse_parse(p, ERR_BAD_REQUEST, "the request line is not like GET /path HTTP/1.1");
	if (bytes_has(target, '#'))
		return refuse_parse(p, ERR_BAD_REQUEST, HEAD_FRAGMENT_TEXT);
	if (skip_target_scheme(&target, "http://") || skip_target_scheme(&target, "https://"))
		take_authority(p->q, &target);
	else if (text_is(target, "*") && text_is(p->method, "OPTIONS"))
		target.size = 0;
	else if (target.data[0] != '/')
		return refuse_parse(p, ERR_BAD_REQUEST, HEAD_BAD_PATH_TEXT);
	head_split_target(target, p->q);
	return 0;
}

/* The library would take Proxy-Connection for Connection, and misses an option before a tab. */
static void take_connection_options(struct parse *p)
{
	struct field_list options = { .q = p->q, .name = "connection" };
	bool close = false, keep_alive = !p->f->http_1_0;
	struct bytes option;

	while (request_may_have(p->q, "connection") && field_list_next(&options, &option)) {
		close |= text_is(option, "close");
		keep_alive |= text_is(option, "keep-alive");
	}
	p->f->keep_alive = keep_alive && !close;
}

static int take_coding(struct parse *p)
{
	struct field_list codings = { .q = p->q, .name = "transfer-encoding" };
	const struct bytes *first = request_header(p->q, "transfer-encoding");
	struct bytes coding;

	if (first == NULL)
		return 0;
	if (p->f->http_1_0 || !field_list_next(&codings, &coding) || !text_is(coding, "chunked") ||
	    field_list_next(&codings, &coding))
		return refuse_parse(
		    p, ERR_BAD_REQUEST, "the only Transfer-Encoding accepted is chunked, in HTTP/1.1");
	if (request_header(p->q, "content-length") != NULL)
		return refuse_parse(p, ERR_BAD_REQUEST, "give either Content-Length or Transfer-Encoding");
	p->f->chunked = true;
	/* A proxy may not have seen chunks in a list with empty elements, so nothing after them counts as a request. */
	if (!text_is(*first, "chunked") || request_header_count(p->q, codings.name) > 1)
		p->f->keep_alive = false;
	return 0;
}

static int take_expectations(struct parse *p)
{
	struct field_list expectations = { .q = p->q, .name = "expect" };
	struct bytes expectation;

	while (request_may_have(p->q, "expect") && field_list_next(&expectations, &expectation)) {
		if (!text_is(expectation, "100-continue"))
			return refuse_parse(p, ERR_BAD_REQUEST, HEAD_BAD_EXPECT_TEXT);
		p->f->expects_continue = !p->f->http_1_0;
	}
	return 0;
}

static int check_framing(struct parse *p, const http_parser *parser)
{
	size_t hosts = request_header_count(p->q, "host");

	/* A later minor version counts as 1.1 (RFC 9110 §2.5). */
	if (parser->http_major != 1)
		return refuse_parse(p, ERR_BAD_REQUEST, "this server speaks only HTTP/1.0 and HTTP/1.1");
	p->f->http_1_0 = parser->http_minor == 0;
	if (hosts > 1 || (hosts == 0 && !p->f->http_1_0))
		return refuse_parse(p, ERR_BAD_REQUEST, "a request needs exactly one Host header");
	/* Without the header, content_length has its largest value. */
	p->f->body_bytes = (parser->flags & F_CONTENTLENGTH) != 0 ? parser->content_length : 0;
	take_connection_options(p);
	return take_coding(p) != 0 || take_expectations(p) != 0;
}

static int on_headers_complete(http_parser *parser)
{
	struct parse *p = parser->data;

	p->complete = true;
	/* 1 tells the library to leave the body alone. */
	return split_target(p) != 0 || check_framing(p, parser) != 0 ? -1 : 1;
}

static const http_parser_settings settings = {
	.on_url = on_url,
	.on_header_field = on_header_field,
	.on_header_value = on_header_value,
	.on_headers_complete = on_headers_complete,
};

static void parse_part(http_parser *parser, struct bytes part)
{
	if (part.size > 0) /* nothing would mean the end of the input */
		http_parser_execute(parser, &settings, (const char *)part.data, part.size);
}

/* The library spends several instructions on each byte, which for a JWT is much of a request's work. So it gets only the first
 * byte of such a value. */
static void parse_past_long_tokens(http_parser *parser, struct bytes rest)
{
	const size_t start = strlen(AUTHORIZATION_START);
	const uint8_t *lf;

	for (size_t at = 0; rest.size - at > LONG_LINE_BYTES &&
			    (lf = memchr(rest.data + at, '\n', rest.size - at)) != NULL;) {
		const size_t end = (size_t)(lf - rest.data) - 1;

		if (at == 0 || end < at + LONG_LINE_BYTES ||
		    !text_is(bytes_of(rest.data + at, start), AUTHORIZATION_START)) {
			at = end + 2;
			continue;
		}
		parse_part(parser, bytes_of(rest.data, at + start + 1));
		if (HTTP_PARSER_ERRNO(parser) != HPE_OK ||
		    on_header_value(parser, (const char *)rest.data + at + start, end - at - start) != 0)
			return;
		rest = bytes_from(rest, end);
		at = 2;
	}
	parse_part(parser, rest);
}

/* The library refuses a tab after a Content-Length, so it does not get the blanks after a value that ends in a digit. */
static void parse_lines(http_parser *parser, struct bytes rest)
{
	const uint8_t *cr;

	if (!bytes_has(rest, '\t')) {
		parse_past_long_tokens(parser, rest);
		return;
	}
	for (bool header = false; rest.size > 1 && (cr = memchr(rest.data + 1, '\r', rest.size - 1)) != NULL;
	    header = true) {
		size_t size = (size_t)(cr - rest.data), end = size;

		while (header && (rest.data[end - 1] == ' ' || rest.data[end - 1] == '\t'))
			end--;
		parse_part(parser,
		    bytes_of(rest.data,
			isdigit(rest.data[end - 1]) && memchr(rest.data, ':', end) != NULL ? end : size));
		rest = bytes_of(cr, rest.size - size);
	}
	parse_part(parser, rest);
}

/* The library knows a fixed list of methods, but any token is one. It gets a known one in the place of the others. */
static void parse_request(http_parser *parser, struct parse *p, struct bytes head)
{
	const uint8_t *blank = memchr(head.data, ' ', head.size);

	while (head.size > 0 && (head.data[0] == '\r' || head.data[0] == '\n'))
		head = bytes_from(head, 1);
	p->method = bytes_of(head.data, blank != NULL ? (size_t)(blank - head.data) : 0);
	p->q->method = head_method(p->method);
	if (p->q->method == METHOD_OTHER && field_is_token(p->method)) {
		parse_part(parser, bytes_text("OPTIONS"));
		head = bytes_of(blank, head.size - p->method.size);
	}
	parse_lines(parser, head);
}

enum err head_parse(struct bytes head, struct request *q, struct framing *f, const char **why)
{
	struct parse p = { .q = q, .f = f, .error = ERR_OK };
	http_parser parser;
	enum http_errno e;

	request_clear(q);
	*f = (struct framing){ 0 };
	http_parser_init(&parser, HTTP_REQUEST);
	parser.data = &p;
	parse_request(&parser, &p, head);
	e = HTTP_PARSER_ERRNO(&parser);
	if (e == HPE_OK && !p.complete && p.error == ERR_OK)
		refuse_parse(&p, ERR_BAD_REQUEST, "the head of the request is incomplete");
	if (e == HPE_OK && p.complete)
		return ERR_OK;
	*why = p.error != ERR_OK ? p.why : http_errno_description(e);
	return p.error != ERR_OK ? p.error : ERR_BAD_REQUEST;
}
