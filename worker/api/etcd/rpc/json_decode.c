#include <ctype.h>

#include "common/text/base64.h"
#include "common/text/text.h"
#include "common/varint.h"
#include "worker/api/etcd/rpc/json_mapping.h"
#include "worker/api/etcd/rpc/json_request.h"

/* From JSON to protobuf's encoding. As in etcd, unknown names are ignored, and null is like a field that is left out. Each function
 * that returns false has put the cause in `why`. */

/* A length is written after its content, so it has a fixed size. protobuf allows leading zeros. */
#define LENGTH_BYTES 4
#define FIELD_NAME_BYTES_MAX 64
#define QUOTED_REAL_BYTES_MAX 64

struct json_decoding {
	struct buf *to, *why;
};

static bool decode_json_message(
    struct json_decoding *d, const ProtobufCMessageDescriptor *type, const json_t *object);

static bool refuse_json_value(struct json_decoding *d, const char *name, const char *wanted)
{
	etcd_fail_with(d->why, GRPC_INVALID_ARGUMENT, "%s must be %s", name, wanted);
	return false;
}

static struct bytes string_of_json(const json_t *value)
{
	return bytes_of(json_is_string(value) ? json_string_value(value) : "", json_string_length(value));
}

/* --- numbers --- */

/* Such as 1.0 or 1e3. From 2^53 on, it may have been rounded. */
static bool read_whole_real(const json_t *value, json_int_t *out)
{
	double real = json_real_value(value);

	if (!json_is_real(value) || real <= -0x1p53 || real >= 0x1p53)
		return false;
	*out = (json_int_t)real;
	return (double)*out == real;
}

/* Such as "1.0" or "1e3". */
static bool read_quoted_real(struct bytes text, json_int_t *out)
{
	bool is_numeric = text.size > 0 && text.size <= QUOTED_REAL_BYTES_MAX &&
			  (isdigit(text.data[0]) || text.data[0] == '-');
	json_t *real =
	    is_numeric ? json_loadb((const char *)text.data, text.size, JSON_DECODE_ANY, NULL) : NULL;
	bool good = read_whole_real(real, out);

	json_decref(real);
	return good;
}

/* Sets *out to its two's complement. */
static bool read_json_integer(const json_t *value, ProtobufCType type, uint64_t *out)
{
	uint64_t most = type == PROTOBUF_C_TYPE_UINT64  ? UINT64_MAX
			: type == PROTOBUF_C_TYPE_INT64 ? INT64_MAX
							: INT32_MAX;
	struct bytes text = text_trim(string_of_json(value));
	json_int_t number = json_integer_value(value);
	bool is_number =
	    json_is_integer(value) || read_whole_real(value, &number) || read_quoted_real(text, &number);
	bool negative = number < 0 || (text.size > 0 && text.data[0] == '-');
	uint64_t size = (uint64_t)number;

	if (is_number)
		size = negative ? 0 - size : size;
	else if (text.size == 0 || !text_number(bytes_from(text, negative), &size))
		return false;
	*out = negative ? 0 - size : size;
	return negative ? most != UINT64_MAX && size <= most + 1 : size <= most;
}

static bool read_json_enum(
    struct json_decoding *d, const struct json_mapping *m, const json_t *value, uint64_t *out)
{
	for (*out = 0; m->values[*out] != NULL; ++*out)
		if (bytes_equal(string_of_json(value), bytes_text(m->values[*out])))
			return true;
	if (json_is_integer(value) && read_json_integer(value, PROTOBUF_C_TYPE_INT32, out))
		return true;
	refuse_json_value(d, m->name, "a number or one of");
	for (const char *const *name = m->values; *name != NULL; name++)
		buf_printf(d->why, " %s", *name);
	return false;
}

static bool decode_json_number(
    struct json_decoding *d, const struct json_mapping *m, ProtobufCType type, const json_t *value)
{
	uint64_t number = json_is_true(value);

	if (m->values != NULL) {
		if (!read_json_enum(d, m, value, &number))
			return false;
	} else if (type == PROTOBUF_C_TYPE_BOOL) {
		if (!json_is_boolean(value))
			return refuse_json_value(d, m->name, "true or false");
	} else if (!read_json_integer(value, type, &number)) {
		return refuse_json_value(d, m->name,
		    type == PROTOBUF_C_TYPE_UINT64 ? "an integer from 0 to 2^64 - 1"
						   : "an integer from -2^63 to 2^63 - 1");
	}
	varint_put(d->to, number);
	return true;
}

/* --- bytes --- */

static bool decode_json_base64(struct json_decoding *d, struct bytes text)
{
	size_t bad;

	if (text_base64_decode_leniently(text, BASE64_LOOSE, d->to, &bad))
		return true;
	buf_clear(d->why);
	buf_printf(d->why, "illegal base64 data at input byte %zu", bad);
	return false;
}

static bool decode_json_content(struct json_decoding *d, const struct json_mapping *m, const json_t *value)
{
	if (m->message != NULL)
		return json_is_object(value) ? decode_json_message(d, m->message, value)
					     : refuse_json_value(d, m->name, "an object");
	if (!json_is_string(value))
		return refuse_json_value(d, m->name, m->text ? "a string" : "a string in base64");
	if (!m->text)
		return decode_json_base64(d, string_of_json(value));
	buf_append(d->to, string_of_json(value));
	return true;
}

/* --- messages --- */

static bool decode_json_value(struct json_decoding *d, const ProtobufCFieldDescriptor *field,
    const struct json_mapping *m, const json_t *value)
{
	bool delimited = m->message != NULL || m->text || field->type == PROTOBUF_C_TYPE_BYTES;
	size_t start, size;

	varint_put(d->to, (uint64_t)field->id << 3 | (delimited ? WIRE_DELIMITED : WIRE_VARINT));
	if (!delimited)
		return decode_json_number(d, m, field->type, value);
	buf_extend(d->to, LENGTH_BYTES);
	start = d->to->size;
	if (!decode_json_content(d, m, value))
		return false;
	size = d->to->size - start;
	for (size_t i = 0; i < LENGTH_BYTES; i++, size >>= 7)
		d->to->data[start - LENGTH_BYTES + i] =
		    (uint8_t)((size & 0x7f) | (i + 1 < LENGTH_BYTES ? 0x80 : 0));
	return true;
}

/* A name may also be in camel case, which takes precedence. */
static const json_t *find_json_member(const json_t *object, const char *name)
{
	char camel[FIELD_NAME_BYTES_MAX];
	const json_t *value;
	size_t size = 0;

	for (const char *at = name; *at != '\0' && size + 1 < sizeof(camel); at++)
		if (*at != '_')
			camel[size++] = (char)(at > name && at[-1] == '_' ? toupper((uint8_t)*at) : *at);
	camel[size] = '\0';
	value = json_object_get(object, camel);
	return value != NULL ? value : json_object_get(object, name);
}

static bool decode_json_field(struct json_decoding *d, const ProtobufCFieldDescriptor *field,
    const struct json_mapping *m, const json_t *value)
{
	if (field->label != PROTOBUF_C_LABEL_REPEATED)
		return decode_json_value(d, field, m, value);
	if (!json_is_array(value))
		return refuse_json_value(d, m->name, "an array");
	for (size_t i = 0; i < json_array_size(value); i++)
		if (!decode_json_value(d, field, m, json_array_get(value, i)))
			return false;
	return true;
}

static bool decode_json_message(
    struct json_decoding *d, const ProtobufCMessageDescriptor *type, const json_t *object)
{
	const char *chosen = NULL; /* no message has two oneofs */

	for (const ProtobufCFieldDescriptor *f = type->fields; f != NULL && f < type->fields + type->n_fields;
	    f++) {
		struct json_mapping m = json_mapping_of(type, f);
		const json_t *value = find_json_member(object, m.name);

		if (value == NULL || json_is_null(value))
			continue;
		if ((f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
			if (chosen != NULL) {
				etcd_fail_with(
				    d->why, GRPC_INVALID_ARGUMENT, "give either %s or %s", chosen, m.name);
				return false;
			}
			chosen = m.name;
		}
		if (!decode_json_field(d, f, &m, value))
			return false;
	}
	return true;
}

enum grpc_code json_mapping_decode(
    struct bytes text, const ProtobufCMessageDescriptor *type, struct buf *to, struct buf *why)
{
	struct json_decoding d = { to, why };
	json_t *document;
	enum grpc_code code;

	if (text.size == 0)
		return GRPC_OK;
	code = json_request_load(text, &document, why);
	if (code == GRPC_OK && !json_is_object(document) && !json_is_null(document))
		code = etcd_fail_with(why, GRPC_INVALID_ARGUMENT, "the body must be a JSON object");
	else if (code == GRPC_OK && !decode_json_message(&d, type, document))
		code = GRPC_INVALID_ARGUMENT;
	json_decref(document);
	return code;
}
