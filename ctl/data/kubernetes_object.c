#include "ctl/data/kubernetes_object.h"

#include <string.h>
#include <sys/param.h>

#include "common/format/grpc_wire.h"
#include "common/varint.h"
#include "ctl/client/doc.h"

#define PROTOBUF_MAGIC "k8s" /* with its NUL */
#define ENCRYPTED_MAGIC "k8s:enc:"
#define JSON_MEMBER "\"apiVersion\""

/* The numbers of fields in runtime.Unknown, TypeMeta, any object, and ObjectMeta. */
enum { ENVELOPE_TYPE = 1, ENVELOPE_OBJECT = 2 };
enum { TYPE_KIND = 2 };
enum { OBJECT_METADATA = 1 };
enum { METADATA_NAME = 1, METADATA_NAMESPACE = 3 };

/* Borrows the content of the first field with this number. It is empty if the message lacks it, or is damaged before its end. */
static struct bytes find_delimited_field(struct bytes message, uint64_t number)
{
	struct reader r = reader_of(message);

	while (r.left > 0 && !r.bad) {
		const uint64_t tag = varint_get(&r);
		const uint64_t size = varint_get(&r);
		struct bytes content;

		if (tag % 8 == WIRE_VARINT)
			continue;
		/* The four messages have no fields of a fixed size. */
		if (tag % 8 != WIRE_DELIMITED || r.bad || size > r.left)
			break;
		content = wire_get_raw(&r, (size_t)size);
		if (tag / 8 == number)
			return content;
	}
	return (struct bytes){ 0 };
}

static void append_to_title(struct buf *title, const char *before, struct bytes name)
{
	if (name.size == 0)
		return;
	buf_append_text(title, before);
	buf_append(title, bytes_of(name.data, MIN(name.size, KUBERNETES_NAME_BYTES_MOST)));
}

static struct kubernetes_object name_object(struct bytes kind, struct bytes namespace, struct bytes name)
{
	struct kubernetes_object o = { .is_secret = bytes_equal(kind, bytes_text("Secret")) };

	if (kind.size == 0)
		return o;
	append_to_title(&o.title, "", kind);
	append_to_title(&o.title, " ", namespace);
	append_to_title(&o.title, namespace.size > 0 ? "/" : " ", name);
	return o;
}

static struct kubernetes_object read_protobuf_object(struct bytes envelope)
{
	const struct bytes metadata =
	    find_delimited_field(find_delimited_field(envelope, ENVELOPE_OBJECT), OBJECT_METADATA);

	return name_object(find_delimited_field(find_delimited_field(envelope, ENVELOPE_TYPE), TYPE_KIND),
	    find_delimited_field(metadata, METADATA_NAMESPACE),
	    find_delimited_field(metadata, METADATA_NAME));
}

static struct bytes text_of_member(const json_t *object, const char *name)
{
	const json_t *member = json_object_get(object, name);

	return bytes_of(json_string_value(member), json_string_length(member));
}

/* jansson bounds the depth. Custom resources may have integers that it cannot hold. */
static struct kubernetes_object read_json_object(struct bytes text)
{
	json_t *object =
	    json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, NULL);
	const json_t *metadata = json_object_get(object, "metadata");
	struct kubernetes_object o = { 0 };

	if (text_of_member(object, "apiVersion").size > 0)
		o = name_object(text_of_member(object, "kind"), text_of_member(metadata, "namespace"),
		    text_of_member(metadata, "name"));
	json_decref(object);
	return o;
}

struct kubernetes_object kubernetes_object_read(struct bytes value)
{
	const struct bytes magic = bytes_of(PROTOBUF_MAGIC, sizeof(PROTOBUF_MAGIC));
	struct kubernetes_object o = { 0 };

	if (bytes_skip(&value, magic))
		return read_protobuf_object(value);
	if (bytes_begins(value, bytes_text("{")) && bytes_contain(value, bytes_text(JSON_MEMBER)))
		return read_json_object(value);
	if (bytes_begins(value, bytes_text(ENCRYPTED_MAGIC)))
		buf_append_text(&o.title, "encrypted");
	return o;
}
