#include "worker/api/consul/decode.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/text/base64.h"
#include "common/text/text.h"
#include "worker/api/consul/query.h"
#include "worker/api/consul/reply.h"

#define SHOWN_DIGITS_MAX 40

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

const struct tape_item *decode_body(struct decoder *d, struct bytes body)
{
	struct buf why = { 0 };
	const struct tape_item *document = json_tape_parse(&d->tape, body, &why);

	if (document == NULL)
		decode_fail(d, "%s", buf_text(&why));
	buf_free(&why);
	return document;
}

/* --- types --- */

static const char *go_kind_of(const struct tape_item *value)
{
	static const char *const names[] = { [TAPE_NULL] = "null",
		[TAPE_BOOL] = "bool",
		[TAPE_NUMBER] = "number",
		[TAPE_STRING] = "string",
		[TAPE_ARRAY] = "array",
		[TAPE_OBJECT] = "object" };

	return names[tape_kind_of(value)];
}

static void fail_for_type(struct decoder *d, const char *kind, const char *name, const char *type)
{
	if (name == NULL)
		decode_fail(d, "json: cannot unmarshal %s into Go value of type %s", kind, type);
	else
		decode_fail(d, "json: cannot unmarshal %s into Go struct field %s.%s of type %s", kind,
		    d->fields, name, type);
}

static bool is_given(const struct tape_item *value)
{
	return tape_kind_of(value) != TAPE_NULL;
}

bool decode_container(
    struct decoder *d, const struct tape_item *value, bool array, const char *name, const char *type)
{
	bool fits = tape_kind_of(value) == (array ? TAPE_ARRAY : TAPE_OBJECT);

	if (!fits && is_given(value))
		fail_for_type(d, go_kind_of(value), name, type);
	return fits;
}

void decode_text(
    struct decoder *d, const struct tape_item *value, const char *name, const char *type, struct bytes *out)
{
	if (tape_kind_of(value) == TAPE_STRING)
		*out = tape_text(value);
	else if (is_given(value))
		fail_for_type(d, go_kind_of(value), name, type);
}

void decode_string(struct decoder *d, const struct tape_item *object, const char *name, struct bytes *out)
{
	decode_text(d, tape_member(object, name), name, "string", out);
}

void decode_tenant(struct decoder *d, const struct tape_item *object)
{
	static const char *const members[] = { "Namespace", "Partition" };

	for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++) {
		struct bytes name = { NULL, 0 };

		decode_string(d, object, members[i], &name);
		if (!consul_is_default_tenant(name))
			decode_fail(d, "Invalid field \"%s\" - %ss are a Consul Enterprise feature",
			    members[i], members[i]);
	}
}

/* --- numbers --- */

static void fail_for_number(struct decoder *d, struct bytes digits, const char *name, const char *type)
{
	char kind[sizeof("number ") + SHOWN_DIGITS_MAX];

	snprintf(kind, sizeof(kind), "number %.*s", (int)MIN(digits.size, SHOWN_DIGITS_MAX),
	    (const char *)digits.data);
	fail_for_type(d, kind, name, type);
}

static void read_go_unsigned(
    struct decoder *d, const struct tape_item *value, const char *name, bool byte, uint64_t *out)
{
	const char *type = byte ? "uint8" : "uint64";
	uint64_t number = 0;

	if (tape_kind_of(value) != TAPE_NUMBER) {
		if (is_given(value))
			fail_for_type(d, go_kind_of(value), name, type);
	} else if (text_is(tape_text(value), "-0") ||
		   (text_number(tape_text(value), &number) && (!byte || number <= UINT8_MAX))) {
		*out = number;
	} else {
		fail_for_number(d, tape_text(value), name, type);
	}
}

void decode_unsigned(struct decoder *d, const struct tape_item *object, const char *name, uint64_t *out)
{
	const struct tape_item *value = tape_member(object, name);
	uint64_t large;

	/* Unlike Consul, Holdfast takes a number from 2^63 on as a string too. */
	if (tape_kind_of(value) == TAPE_STRING && text_number(tape_text(value), &large) && large > INT64_MAX)
		*out = large;
	else
		read_go_unsigned(d, value, name, false, out);
}

double decode_real(struct decoder *d, const struct tape_item *value, const char *name)
{
	char *text;
	double number;

	if (tape_kind_of(value) != TAPE_NUMBER)
		return 0;
	text = bytes_dup_text(tape_text(value));
	number = strtod(text, NULL);
	free(text);
	if (isinf(number))
		fail_for_number(d, tape_text(value), name, "float64");
	return number;
}

/* --- bytes --- */

void decode_bytes(struct decoder *d, const struct tape_item *object, const char *name, struct buf *out)
{
	const struct tape_item *value = tape_member(object, name);
	size_t bad;

	buf_clear(out);
	if (tape_kind_of(value) == TAPE_STRING) {
		if (!text_base64_decode_leniently(tape_text(value), BASE64_WRAPPED, out, &bad))
			decode_fail(d, "illegal base64 data at input byte %zu", bad);
		return;
	}
	decode_container(d, value, true, name, "[]uint8");
	for (const struct tape_item *e = tape_next(value, NULL); e != NULL && d->error == ERR_OK;
	     e = tape_next(value, e)) {
		uint64_t byte = 0;

		read_go_unsigned(d, e, name, true, &byte);
		wire_put_u8(out, (uint8_t)byte);
	}
}
