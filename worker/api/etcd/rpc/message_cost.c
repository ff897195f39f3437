#include "worker/api/etcd/rpc/message_cost.h"

#include "common/format/grpc_wire.h"
#include "common/varint.h"
#include "worker/api/body_cost.h"
#include "worker/api/etcd/rpc/grpc.h"
#include "worker/api/etcd/rpc/unary.h"

/* No field takes less than two bytes. */
#define PLAIN_BYTES_CHEAP ((size_t)2 * BODY_PARTS_CHEAP)
/* gzip inflates a thousandfold at most, and its own header and trailer take 18 bytes. */
#define COMPRESSED_BYTES_CHEAP ((size_t)40)
/* protobuf-c copies a nested Txn at each level. This many bytes cost as much as a field. */
#define COPIED_BYTES_EACH_PART ((size_t)16 * 1024)

/* Returns NULL if the field is no message. etcd.proto declares a nested Txn as bytes. */
static const ProtobufCMessageDescriptor *find_nested_type(
    const ProtobufCMessageDescriptor *type, unsigned number)
{
	const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(type, number);

	if (type == &etcd__request_op__descriptor && number == ETCD__REQUEST_OP__REQUEST_TXN)
		return &etcd__txn_request__descriptor;
	return field != NULL && field->type == PROTOBUF_C_TYPE_MESSAGE ? field->descriptor : NULL;
}

/* Stops counting beyond BODY_PARTS_CHEAP. A malformed message counts as more, because proto_unpack() reads it a second time. */
/* NOLINTNEXTLINE(misc-no-recursion): each level counts */
static void count_message_parts(const ProtobufCMessageDescriptor *type, struct bytes encoded, size_t *parts)
{
	struct reader r = reader_of(encoded);

	*parts += encoded.size / COPIED_BYTES_EACH_PART;
	while (r.left > 0 && ++*parts <= BODY_PARTS_CHEAP) {
		uint64_t tag = varint_get(&r);
		const ProtobufCMessageDescriptor *nested;
		struct bytes content = { 0 };

		if ((tag & 7) == WIRE_DELIMITED)
			content = wire_get_raw(&r, varint_get(&r));
		else
			varint_get(&r);
		if (r.bad || ((tag & 7) != WIRE_DELIMITED && (tag & 7) != WIRE_VARINT))
			*parts += BODY_PARTS_CHEAP;
		else if (content.size > 0 && (nested = find_nested_type(type, (unsigned)(tag >> 3))) != NULL)
			count_message_parts(nested, content, parts);
	}
}

bool message_is_costly(const struct route *route, struct bytes body)
{
	const struct grpc_method *method = route->data;
	size_t parts = 0;

	if (body.data[0] != 0)
		return body.size > COMPRESSED_BYTES_CHEAP;
	if (body.size <= PLAIN_BYTES_CHEAP || method->unary == NULL)
		return body.size > PLAIN_BYTES_CHEAP;
	count_message_parts(method->unary->type, bytes_from(body, GRPC_PREFIX_BYTES), &parts);
	return parts > BODY_PARTS_CHEAP;
}
