#include "worker/http/message/message.h"

#include <assert.h>
#include <string.h>

#define ANYWHERE (BYTE_OF_VALUE | BYTE_OF_TOKEN)

/* clang-format off */
const uint8_t field_byte_classes[256] = {
	['\t'] = BYTE_OF_VALUE, [' '] = BYTE_OF_VALUE, [0x80 ... 0xff] = BYTE_OF_VALUE,
	['"'] = BYTE_OF_VALUE, ['('] = BYTE_OF_VALUE, [')'] = BYTE_OF_VALUE, [','] = BYTE_OF_VALUE, ['/'] = BYTE_OF_VALUE,
	[':' ... '@'] = BYTE_OF_VALUE, ['[' ... ']'] = BYTE_OF_VALUE, ['{'] = BYTE_OF_VALUE, ['}'] = BYTE_OF_VALUE,
	['!'] = ANYWHERE, ['#' ... '\''] = ANYWHERE, ['*'] = ANYWHERE, ['+'] = ANYWHERE, ['-'] = ANYWHERE, ['.'] = ANYWHERE,
	['0' ... '9'] = ANYWHERE, ['A' ... 'Z'] = ANYWHERE, ['^' ... 'z'] = ANYWHERE, ['|'] = ANYWHERE, ['~'] = ANYWHERE,
};
/* clang-format on */

const char *method_name(enum method m)
{
	switch (m) {
	case METHOD_GET:
		return "GET";
	case METHOD_HEAD:
		return "HEAD";
	case METHOD_PUT:
		return "PUT";
	case METHOD_POST:
		return "POST";
	case METHOD_DELETE:
		return "DELETE";
	case METHOD_ANY:
		return "any";
	case METHOD_OTHER:
		break;
	}
	return "?";
}

bool header_put(struct buf *lines, const char *name, struct bytes value)
{
	for (size_t i = 0; i < value.size; i++)
		if ((field_byte_classes[value.data[i]] & BYTE_OF_VALUE) == 0)
			return false;
	buf_append_text(lines, name);
	buf_append_text(lines, ": ");
	buf_append(lines, value);
	buf_append_text(lines, "\r\n");
	return true;
}

bool header_next(struct bytes *lines, struct header *out)
{
	const uint8_t *colon, *end;

	if (lines->size == 0)
		return false;
	colon = memchr(lines->data, ':', lines->size);
	end = memchr(lines->data, '\r', lines->size);
	assert(colon != NULL && end != NULL && colon < end);
	out->name = bytes_of(lines->data, (size_t)(colon - lines->data));
	out->value = text_trim(bytes_of(colon + 1, (size_t)(end - colon - 1)));
	*lines = bytes_of(end + 2, lines->size - (size_t)(end + 2 - lines->data));
	return true;
}

void request_clear(struct request *q)
{
	q->path = q->query = q->body = (struct bytes){ 0 };
	q->absent = UINT64_MAX;
	q->header_count = 0;
}

static bool is_same_field_name(struct bytes a, struct bytes b)
{
	return a.size == b.size && strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0;
}

const struct bytes *request_search_header(const struct request *q, struct bytes name)
{
	for (const struct header *h = q->headers; h < q->headers + q->header_count; h++)
		if (is_same_field_name(h->name, name))
			return &h->value;
	return NULL;
}

size_t request_header_count(const struct request *q, const char *name)
{
	const struct bytes wanted = bytes_text(name);
	size_t count = 0;

	for (size_t i = 0; i < q->header_count; i++)
		count += is_same_field_name(q->headers[i].name, wanted);
	return count;
}

bool field_is_token(struct bytes text)
{
	for (size_t i = 0; i < text.size; i++)
		if (!field_is_token_byte(text.data[i]))
			return false;
	return text.size > 0;
}

static bool name_begins(struct bytes name, const char *prefix)
{
	size_t size = strlen(prefix);

	return name.size >= size && text_is(bytes_of(name.data, size), prefix);
}

/* RFC 9110 §6.5.1: framing, routing, authentication, conditions and the format of the content. */
bool field_is_header_only(struct bytes name)
{
	static const char *const names[] = { "authorization", "content-encoding", "content-length",
		"content-range", "content-type", "host", "idempotency-key", "transfer-encoding" };

	for (size_t i = 0; i < countof(names); i++)
		if (text_is(name, names[i]))
			return true;
	return name_begins(name, "if-") || name_begins(name, "holdfast-");
}

static bool find_list_header(struct field_list *l)
{
	while (l->rest.size == 0 && l->header < l->q->header_count) {
		const struct header *h = &l->q->headers[l->header++];

		if (text_is(h->name, l->name))
			l->rest = h->value;
	}
	return l->rest.size > 0;
}

bool field_list_next(struct field_list *l, struct bytes *element)
{
	while (find_list_header(l)) {
		*element = text_trim(bytes_cut(&l->rest, ','));
		if (element->size > 0)
			return true;
	}
	return false;
}

void response_clear(struct response *r)
{
	r->status = 0;
	buf_clear(&r->head);
	buf_clear(&r->trailers);
	buf_clear(&r->own);
	r->body = (struct bytes){ 0 };
	r->movable = NULL;
	r->stream = r->secret = r->own_policy = r->bare = false;
}

void response_free(struct response *r)
{
	buf_free(&r->head);
	buf_free(&r->trailers);
	buf_free(&r->own);
}

void response_header(struct response *r, const char *name, const char *value)
{
	bool good = response_header_bytes(r, name, bytes_text(value));

	assert(good);
}

bool response_header_bytes(struct response *r, const char *name, struct bytes value)
{
	return header_put(&r->head, name, value);
}

void response_etag(struct response *r, uint64_t revision)
{
	buf_append_text(&r->head, "ETag: \"");
	text_put_number(&r->head, revision);
	buf_append_text(&r->head, "\"\r\n");
}

void response_own_body(struct response *r)
{
	r->body = buf_bytes(&r->own);
}

const char *status_reason(int status)
{
	switch (status) {
#define CODE(number, reason)                                                                                 \
	case number:                                                                                         \
		return reason;
#include "worker/http/message/code.def"
#undef CODE
	}
	return "";
}
