#include <stdlib.h>

#include "common/wire.h"
#include "common/varint.h"
#include "worker/api/etcd/rpc/json_mapping.h"

/* From protobuf's encoding to JSON. A response is packed in parts, so its fields come in any order. Each field is therefore looked
 * for in the whole message. */

struct wire_field {
	uint64_t number; /* the value of a varint */
	struct bytes content; /* of any other */
};

/* Goes to the next value of the field. Leaves *out alone if there is none. */
static bool find_wire_field(struct reader *r, uint32_t id, struct wire_field *out)
{
	while (r->left > 0) {
		uint64_t tag = varint_get(r);
		struct wire_field f = { .number = varint_get(r) };

		if ((tag & 7) == WIRE_DELIMITED)
			f.content = wire_get_raw(r, f.number);
		assert(!r->bad && ((tag & 7) == WIRE_DELIMITED || (tag & 7) == WIRE_VARINT));
		if (tag >> 3 == id) {
			*out = f;
			return true;
		}
	}
	return false;
}

static void write_enum_value(struct json_writer *w, const char *const *names, uint64_t number)
{
	for (uint64_t i = 0; names[i] != NULL; i++)
		if (i == number) {
			json_write_text(w, bytes_text(names[i]));
			return;
		}
	json_write_number(w, (int64_t)number);
}

/* Numbers of 64 bits are strings, because JavaScript would round them. */
static void write_mapped_value(
    struct json_writer *w, const struct json_mapping *m, ProtobufCType type, struct wire_field f)
{
	if (m->message != NULL)
		json_mapping_encode(w, m->message, f.content);
	else if (m->values != NULL)
		write_enum_value(w, m->values, f.number);
	else if (m->text)
		json_write_text(w, f.content);
	else if (type == PROTOBUF_C_TYPE_BYTES)
		json_write_base64(w, f.content);
	else if (type == PROTOBUF_C_TYPE_BOOL)
		json_write_bool(w, f.number != 0);
	else if (type == PROTOBUF_C_TYPE_UINT64 || type == PROTOBUF_C_TYPE_INT64)
		json_write_digits(w, f.number, type == PROTOBUF_C_TYPE_INT64);
	else
		json_write_number(w, (int64_t)f.number);
}

static void write_mapped_field(struct json_writer *w, const ProtobufCMessageDescriptor *type,
    const ProtobufCFieldDescriptor *field, struct bytes encoded)
{
	struct reader r = reader_of(encoded);
	struct json_mapping m;
	struct wire_field f;

	if (!find_wire_field(&r, field->id, &f))
		return;
	m = json_mapping_of(type, field);
	json_write_name(w, m.name);
	if (field->label != PROTOBUF_C_LABEL_REPEATED) {
		/* The last one counts, as in protobuf. */
		while (find_wire_field(&r, field->id, &f))
			;
		write_mapped_value(w, &m, field->type, f);
		return;
	}
	json_write_begin(w, '[');
	do
		write_mapped_value(w, &m, field->type, f);
	while (find_wire_field(&r, field->id, &f));
	json_write_end(w, ']');
}

void json_mapping_encode(struct json_writer *w, const ProtobufCMessageDescriptor *type, struct bytes encoded)
{
	json_write_begin(w, '{');
	for (unsigned i = 0; i < type->n_fields; i++)
		write_mapped_field(w, type, &type->fields[i], encoded);
	json_write_end(w, '}');
}

/* --- a message in parts --- */

/* The fields after the last record get no part of their own. So an answer with one large value is whole, and has a Content-Length. */
#define SUMMARY_BYTES_MAX 16

/* A message that is begun and not ended. */
struct open_message {
	const ProtobufCMessageDescriptor *type;
	uint64_t left; /* its bytes after the field that is being encoded */
	const ProtobufCFieldDescriptor *array; /* the repeated field whose array is open, or NULL */
};

struct json_encoder {
	struct json_writer writer;
	struct buf open; /* of struct open_message; the innermost is last */
};

static void open_json_message(struct json_encoder *e, const ProtobufCMessageDescriptor *type, uint64_t size)
{
	const struct open_message m = { type, size, NULL };

	json_write_begin(&e->writer, '{');
	buf_append(&e->open, bytes_of(&m, sizeof(m)));
}

static void close_json_array(struct json_encoder *e, struct open_message *m)
{
	if (m->array != NULL)
		json_write_end(&e->writer, ']');
	m->array = NULL;
}

struct json_encoder *json_encoder_new(struct buf *to, const ProtobufCMessageDescriptor *type, uint64_t size)
{
	struct json_encoder *e = xcalloc(1, sizeof(*e));

	e->writer.to = to;
	open_json_message(e, type, size);
	return e;
}

/* An inner message that is large, or not all there, is only opened. */
static void encode_next_field(struct json_encoder *e, struct open_message *m, struct reader *r, size_t most)
{
	size_t before = r->left;
	uint64_t tag = varint_get(r);
	struct wire_field f = { .number = varint_get(r) };
	uint64_t size = (tag & 7) == WIRE_DELIMITED ? f.number : 0;
	const ProtobufCFieldDescriptor *field =
	    protobuf_c_message_descriptor_get_field(m->type, (unsigned)(tag >> 3));
	struct json_mapping mapping;

	assert(!r->bad && field != NULL && before - r->left + size <= m->left);
	m->left -= before - r->left + size;
	mapping = json_mapping_of(m->type, field);
	if (field != m->array) {
		close_json_array(e, m);
		json_write_name(&e->writer, mapping.name);
	}
	if (field != m->array && field->label == PROTOBUF_C_LABEL_REPEATED) {
		json_write_begin(&e->writer, '[');
		m->array = field;
	}
	if (mapping.message != NULL && (size > r->left || size > most)) {
		open_json_message(e, mapping.message, size);
		return;
	}
	f.content = wire_get_raw(r, size);
	assert(!r->bad);
	write_mapped_value(&e->writer, &mapping, field->type, f);
}

size_t json_encoder_put(struct json_encoder *e, struct bytes more, size_t most)
{
	struct reader r = reader_of(more);

	while (e->open.size > 0) {
		struct open_message *m = (struct open_message *)(e->open.data + e->open.size) - 1;

		if (m->left == 0) {
			close_json_array(e, m);
			json_write_end(&e->writer, '}');
			e->open.size -= sizeof(*m);
		} else if (r.left > 0 && (more.size - r.left < most || r.left <= SUMMARY_BYTES_MAX)) {
			encode_next_field(e, m, &r, most);
		} else {
			break;
		}
	}
	return more.size - r.left;
}

void json_encoder_free(struct json_encoder *e)
{
	if (e != NULL)
		buf_free(&e->open);
	free(e);
}
