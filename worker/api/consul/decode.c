#include "worker/api/consul/decode.h"

#include <ctype.h>
#include <stdio.h>

#include "common/threshold.h"
#include "common/text/base64.h"
#include "common/text/json_scan.h"
#include "common/text/text.h"
#include "worker/api/consul/query.h"
#include "worker/api/consul/reply.h"
#include "worker/api/json/json_field.h"
#include "worker/api/json/json_load.h"

/* They bound the memory of a document. A value may come as an array, so there is room for the numbers of a large one. */
#define DEPTH_MAX 32
#define CONTAINERS_MAX 10000
#define VALUES_MAX 300000
/* json_load_text() is faster only for long strings, and may fail where Go does not. A body with more values is parsed once. */
#define FEW_VALUES threshold(4096, 0)
#define LOAD_FLAGS (JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DISABLE_EOF_CHECK)

void decode_fail(struct decoder *d, const char *format, ...)
{
	char text[512];
	va_list args;

	if (d->error != ERR_OK)
		return;
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	d->error = consul_refuse(d->op, 400, "%s: %s", d->failed, text);
}

/* --- syntax --- */

/* Returns the text from the token on that jansson has not expected. Empty: its sentence shows none. */
static struct bytes find_unexpected(struct bytes text, const json_error_t *error)
{
	static const char near[] = " near '";
	const char *shown = strstr(error->text, near);
	size_t end = (size_t)error->position, size = shown == NULL ? 0 : strlen(shown) - sizeof(near);

	if (size == 0 || size > end || end > text.size || !isprint(text.data[end - size]))
		return bytes_of(NULL, 0);
	return bytes_from(text, end - size);
}

/* Go reads a word that begins like a literal as far as it fits. `rest` is the text from that word on. */
static void fail_within_literal(struct decoder *d, struct bytes rest)
{
	static const char *const literals[] = { "null", "true", "false" };

	for (size_t i = 0; i < countof(literals); i++) {
		const char *word = literals[i];
		size_t fit = 0;

		while (fit < rest.size && word[fit] != '\0' && rest.data[fit] == (uint8_t)word[fit])
			fit++;
		if (fit == rest.size)
			decode_fail(d, "unexpected EOF");
		else if (fit > 0 && word[fit] != '\0' && isprint(rest.data[fit]))
			decode_fail(d, "invalid character '%c' in literal %s (expecting '%c')",
			    rest.data[fit], word, word[fit]);
	}
}

/* The common mistakes get Go's sentences, and the others keep jansson's. The first sentence that fits stays. */
static void fail_for_syntax(struct decoder *d, struct bytes text, const json_error_t *error)
{
	const struct bytes rest = find_unexpected(text, error);
	char unexpected;
	const char *context = rest.size > 0 ? json_go_context(error, &unexpected) : NULL;

	if (json_skip_blanks(text).size == 0)
		decode_fail(d, "EOF");
	if (json_error_code(error) == json_error_premature_end_of_input)
		decode_fail(d, "unexpected EOF");
	if (context != NULL && strcmp(context, JSON_GO_BEFORE_VALUE) == 0)
		fail_within_literal(d, rest);
	if (context != NULL)
		decode_fail(
		    d, "invalid character '%s%c' %s", unexpected == '\'' ? "\\" : "", unexpected, context);
	decode_fail(d, "%s", error->text);
}

/* For what json_load_text() refuses and Go accepts: a name twice, and numbers of 64 bits. */
static json_t *load_leniently(struct decoder *d, struct bytes body)
{
	struct buf half = { 0 }, quoted = { 0 };
	json_error_t error;
	json_t *document;

	json_quote_large(body, "flags", &half);
	json_quote_large(buf_bytes(&half), "index", &quoted);
	document = json_loadb(buf_text(&quoted), quoted.size, LOAD_FLAGS, &error);
	if (document == NULL)
		fail_for_syntax(d, buf_bytes(&quoted), &error);
	buf_free(&half);
	buf_free(&quoted);
	return document;
}

json_t *decode_body(struct decoder *d, struct bytes body)
{
	struct json_extent x = json_extent_of(body);
	json_t *document;

	if (x.depth > DEPTH_MAX || x.containers > CONTAINERS_MAX || x.values > VALUES_MAX) {
		decode_fail(d, "it has more than %d levels, %d objects and arrays, or %d values, the limits",
		    DEPTH_MAX, CONTAINERS_MAX, VALUES_MAX);
		return NULL;
	}
	document = x.values <= FEW_VALUES ? json_load_text(body, LOAD_FLAGS, &(json_error_t){ 0 }) : NULL;
	return document != NULL ? document : load_leniently(d, body);
}

/* --- types --- */

static const char *go_kind_of(json_t *value)
{
	if (json_is_object(value))
		return "object";
	if (json_is_array(value))
		return "array";
	if (json_is_string(value))
		return "string";
	return json_is_number(value) ? "number" : "bool";
}

static void fail_for_type(struct decoder *d, const char *kind, const char *name, const char *type)
{
	if (name == NULL)
		decode_fail(d, "json: cannot unmarshal %s into Go value of type %s", kind, type);
	else
		decode_fail(d, "json: cannot unmarshal %s into Go struct field %s.%s of type %s", kind,
		    d->fields, name, type);
}

static bool is_given(json_t *value)
{
	return value != NULL && !json_is_null(value);
}

bool decode_container(struct decoder *d, json_t *value, bool array, const char *name, const char *type)
{
	bool fits = array ? json_is_array(value) : json_is_object(value);

	if (!fits && is_given(value))
		fail_for_type(d, go_kind_of(value), name, type);
	return fits;
}

json_t *decode_member(json_t *object, const char *name)
{
	json_t *last = NULL;

	for (void *i = json_object_iter(object); i != NULL; i = json_object_iter_next(object, i))
		if (text_is(bytes_text(json_object_iter_key(i)), name))
			last = json_object_iter_value(i);
	return last;
}

void decode_text(struct decoder *d, json_t *value, const char *name, const char *type, struct bytes *out)
{
	if (json_is_string(value))
		*out = field_text(value);
	else if (is_given(value))
		fail_for_type(d, go_kind_of(value), name, type);
}

void decode_string(struct decoder *d, json_t *object, const char *name, struct bytes *out)
{
	decode_text(d, decode_member(object, name), name, "string", out);
}

void decode_tenant(struct decoder *d, json_t *object)
{
	static const char *const members[] = { "Namespace", "Partition" };

	for (size_t i = 0; i < countof(members); i++) {
		struct bytes name = { NULL, 0 };

		decode_string(d, object, members[i], &name);
		if (!consul_is_default_tenant(name))
			decode_fail(d, "Invalid field \"%s\" - %ss are a Consul Enterprise feature",
			    members[i], members[i]);
	}
}

static void read_go_unsigned(struct decoder *d, json_t *value, const char *name, bool byte, uint64_t *out)
{
	json_int_t number = json_integer_value(value);
	char kind[48];

	if (json_is_integer(value) && number >= 0 && (!byte || number <= UINT8_MAX)) {
		*out = (uint64_t)number;
		return;
	}
	if (json_is_integer(value))
		snprintf(kind, sizeof(kind), "number %" JSON_INTEGER_FORMAT, number);
	else if (json_is_real(value))
		snprintf(kind, sizeof(kind), "number %g", json_real_value(value));
	if (is_given(value))
		fail_for_type(
		    d, json_is_number(value) ? kind : go_kind_of(value), name, byte ? "uint8" : "uint64");
}

void decode_unsigned(struct decoder *d, json_t *object, const char *name, uint64_t *out)
{
	json_t *value = decode_member(object, name);
	uint64_t large;

	if (text_number(field_text(value), &large) && large > INT64_MAX)
		*out = large;
	else
		read_go_unsigned(d, value, name, false, out);
}

/* --- bytes --- */

void decode_bytes(struct decoder *d, json_t *object, const char *name, struct buf *out)
{
	json_t *value = decode_member(object, name);
	size_t bad;

	buf_clear(out);
	if (json_is_string(value)) {
		if (!text_base64_decode_leniently(field_text(value), BASE64_WRAPPED, out, &bad))
			decode_fail(d, "illegal base64 data at input byte %zu", bad);
		return;
	}
	decode_container(d, value, true, name, "[]uint8");
	for (size_t i = 0; i < json_array_size(value); i++) {
		uint64_t byte = 0;

		read_go_unsigned(d, json_array_get(value, i), name, true, &byte);
		wire_put_u8(out, (uint8_t)byte);
	}
}
