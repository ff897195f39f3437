#include "worker/api/etcd/rpc/proto.h"

#include <stdalign.h>
#include <stdlib.h>

#include "common/format/grpc_wire.h"
#include "common/varint.h"

/* A block holds a usual request whole, and is small enough for malloc's cache of each thread. */
#define BLOCK_BYTES 960

struct proto_block {
	struct proto_block *next;
	size_t used, size;
	alignas(max_align_t) uint8_t data[];
};

void proto_memory_free(struct proto_memory *m)
{
	while (m->blocks != NULL) {
		struct proto_block *next = m->blocks->next;

		free(m->blocks);
		m->blocks = next;
	}
	*m = (struct proto_memory){ 0 };
}

size_t proto_memory_release(struct proto_memory *m, ProtobufCBinaryData field)
{
	/* Only a larger field has a block to itself. */
	if (field.len <= BLOCK_BYTES)
		return 0;
	for (struct proto_block **link = &m->blocks, *b; (b = *link) != NULL; link = &b->next)
		if (b->data == field.data) {
			size_t size = b->size;

			*link = b->next;
			m->total -= size;
			free(b);
			return size;
		}
	return 0;
}

static bool add_proto_block(struct proto_memory *m, size_t size)
{
	struct proto_block *b;

	if (size > PROTO_MEMORY_MAX - m->total) {
		m->exceeded = true;
		return false;
	}
	b = xmalloc(sizeof(*b) + size);
	*b = (struct proto_block){ .next = m->blocks, .size = size };
	m->blocks = b;
	m->total += size;
	return true;
}

static void *allocate_for_proto(void *arg, size_t size)
{
	struct proto_memory *m = arg;

	size = (size + alignof(max_align_t) - 1) & ~(alignof(max_align_t) - 1);
	if ((m->blocks == NULL || size > m->blocks->size - m->blocks->used) &&
	    !add_proto_block(m, size > BLOCK_BYTES ? size : BLOCK_BYTES))
		return NULL;
	m->blocks->used += size;
	return m->blocks->data + m->blocks->used - size;
}

static void keep_for_proto(void *arg, void *data)
{
	(void)arg;
	(void)data;
}

/* --- groups: an obsolete kind of field. protobuf-c fails on one, while etcd skips it like any unknown field --- */

/* Borrows the content of a field whose tag was read. A group has none: its fields follow. */
static struct bytes read_field_content(struct reader *r, unsigned wire_type)
{
	switch (wire_type) {
	case WIRE_VARINT:
		varint_get(r);
		break;
	case WIRE_64_BITS:
		wire_get_u64(r);
		break;
	case WIRE_32_BITS:
		wire_get_u32(r);
		break;
	case WIRE_DELIMITED:
		return wire_get_raw(r, varint_get(r));
	default:
		r->bad |= wire_type != WIRE_GROUP_BEGIN && wire_type != WIRE_GROUP_END;
	}
	return (struct bytes){ 0 };
}

static bool copy_without_groups(const ProtobufCMessageDescriptor *type, struct bytes encoded, struct buf *to);

static bool copy_nested_without_groups(
    const ProtobufCFieldDescriptor *field, struct bytes content, struct buf *to)
{
	struct buf nested = { 0 };
	bool good = copy_without_groups(field->descriptor, content, &nested);

	varint_put(to, (uint64_t)field->id << 3 | WIRE_DELIMITED);
	varint_put(to, nested.size);
	buf_append(to, buf_bytes(&nested));
	buf_free(&nested);
	return good;
}

/* Returns false if the message is malformed. No type of etcd.proto contains itself, so the recursion is shallow. */
static bool copy_without_groups(const ProtobufCMessageDescriptor *type, struct bytes encoded, struct buf *to)
{
	struct reader r = reader_of(encoded);
	size_t depth = 0;

	while (r.left > 0 && !r.bad) {
		size_t start = encoded.size - r.left;
		uint64_t tag = varint_get(&r);
		unsigned wire_type = tag & 7;
		struct bytes content = read_field_content(&r, wire_type);
		const ProtobufCFieldDescriptor *known =
		    depth > 0 ? NULL : protobuf_c_message_descriptor_get_field(type, (unsigned)(tag >> 3));

		if (r.bad || (wire_type == WIRE_GROUP_BEGIN && known != NULL) ||
		    (wire_type == WIRE_GROUP_END && depth == 0))
			return false;
		if (wire_type == WIRE_GROUP_BEGIN)
			depth++;
		else if (wire_type == WIRE_GROUP_END)
			depth--;
		else if (known != NULL && known->type == PROTOBUF_C_TYPE_MESSAGE &&
			 wire_type == WIRE_DELIMITED)
			r.bad = !copy_nested_without_groups(known, content, to);
		else if (depth == 0)
			buf_append(to, bytes_of(encoded.data + start, encoded.size - r.left - start));
	}
	return !r.bad && depth == 0;
}

/* --- messages --- */

void *proto_unpack(struct proto_memory *m, const ProtobufCMessageDescriptor *type, struct bytes encoded)
{
	ProtobufCAllocator allocator = { allocate_for_proto, keep_for_proto, m };
	void *message = protobuf_c_message_unpack(type, &allocator, encoded.size, encoded.data);
	struct buf plain = { 0 };

	if (message == NULL && !m->exceeded && copy_without_groups(type, encoded, &plain) &&
	    plain.size < encoded.size)
		message = protobuf_c_message_unpack(type, &allocator, plain.size, plain.data);
	buf_free(&plain);
	return message;
}

void proto_pack(struct buf *to, const ProtobufCMessage *message)
{
	size_t size = protobuf_c_message_get_packed_size(message);

	if (size > 0)
		to->size += protobuf_c_message_pack(message, buf_reserve(to, size));
}

/* --- single fields, for the frequent responses: protobuf-c takes longer for a KeyValue's fields than for a copy of its value --- */

enum { FIELD_HEADER = 1 };
enum { FIELD_CLUSTER_ID = 1, FIELD_MEMBER_ID, FIELD_REVISION, FIELD_RAFT_TERM };
enum {
	FIELD_KEY = 1,
	FIELD_CREATE_REVISION,
	FIELD_MOD_REVISION,
	FIELD_VERSION,
	FIELD_VALUE,
	FIELD_KEY_LEASE
};

/* A tag and a number. */
#define FIELD_HEAD_BYTES_MAX (1 + VARINT_BYTES_MAX)
#define HEADER_BYTES_MAX (2 + FIELD_RAFT_TERM * FIELD_HEAD_BYTES_MAX)

/* These three write to reserved room, and return the end. */

static uint8_t *store_field_head(uint8_t *at, unsigned number, unsigned wire_type, uint64_t value)
{
	*at++ = (uint8_t)(number << 3 | wire_type);
	for (; value >= 0x80; value >>= 7)
		*at++ = (uint8_t)(value | 0x80);
	*at++ = (uint8_t)value;
	return at;
}

static uint8_t *store_integer_field(uint8_t *at, unsigned number, uint64_t value)
{
	return value != 0 ? store_field_head(at, number, WIRE_VARINT, value) : at;
}

static uint8_t *store_bytes_field(uint8_t *at, unsigned number, struct bytes value)
{
	if (value.size == 0)
		return at;
	at = store_field_head(at, number, WIRE_DELIMITED, value.size);
	return (uint8_t *)memcpy(at, value.data, value.size) + value.size;
}

static void keep_stored(struct buf *to, const uint8_t *end)
{
	to->size = (size_t)(end - to->data);
}

void proto_put_integer(struct buf *to, unsigned number, int64_t value)
{
	if (value != 0)
		keep_stored(
		    to, store_integer_field(buf_reserve(to, FIELD_HEAD_BYTES_MAX), number, (uint64_t)value));
}

void proto_begin_field(struct buf *to, unsigned number, uint64_t size)
{
	keep_stored(
	    to, store_field_head(buf_reserve(to, FIELD_HEAD_BYTES_MAX), number, WIRE_DELIMITED, size));
}

uint64_t proto_field_bytes(uint64_t size)
{
	return 1 + varint_bytes(size) + size;
}

/* Its size fits into one byte. */
void proto_put_header(struct buf *to, const Etcd__Header *h)
{
	uint8_t *const begin = buf_reserve(to, HEADER_BYTES_MAX), *const content = begin + 2;
	uint8_t *at = store_integer_field(content, FIELD_CLUSTER_ID, h->cluster_id);

	at = store_integer_field(at, FIELD_MEMBER_ID, h->member_id);
	at = store_integer_field(at, FIELD_REVISION, (uint64_t)h->revision);
	at = store_integer_field(at, FIELD_RAFT_TERM, h->raft_term);
	store_field_head(begin, FIELD_HEADER, WIRE_DELIMITED, (uint64_t)(at - content));
	keep_stored(to, at);
}

static uint64_t measure_integer_field(uint64_t value)
{
	return value != 0 ? 1 + varint_bytes(value) : 0;
}

static uint64_t measure_bytes_field(struct bytes value)
{
	return value.size != 0 ? proto_field_bytes(value.size) : 0;
}

static uint64_t measure_key_value(const struct kv_record *r)
{
	return measure_bytes_field(r->key) + measure_integer_field(r->create) +
	       measure_integer_field(r->modify) + measure_integer_field(r->version) +
	       measure_bytes_field(r->value) + measure_integer_field(r->lease);
}

uint64_t proto_key_value_bytes(const struct kv_record *r)
{
	return proto_field_bytes(measure_key_value(r));
}

void proto_put_key_value(struct buf *to, unsigned number, const struct kv_record *r)
{
	const uint64_t size = measure_key_value(r);
	uint8_t *at =
	    store_field_head(buf_reserve(to, proto_field_bytes(size)), number, WIRE_DELIMITED, size);

	at = store_bytes_field(at, FIELD_KEY, r->key);
	at = store_integer_field(at, FIELD_CREATE_REVISION, r->create);
	at = store_integer_field(at, FIELD_MOD_REVISION, r->modify);
	at = store_integer_field(at, FIELD_VERSION, r->version);
	at = store_bytes_field(at, FIELD_VALUE, r->value);
	keep_stored(to, store_integer_field(at, FIELD_KEY_LEASE, r->lease));
}

Etcd__KeyValue proto_key_value(const struct kv_record *r)
{
	Etcd__KeyValue kv = ETCD__KEY_VALUE__INIT;

	kv.key = proto_data(r->key);
	kv.create_revision = (int64_t)r->create;
	kv.mod_revision = (int64_t)r->modify;
	kv.version = (int64_t)r->version;
	kv.value = proto_data(r->value);
	kv.lease = (int64_t)r->lease;
	return kv;
}

Etcd__Header proto_header(const struct call_node *node, uint64_t revision)
{
	Etcd__Header h = ETCD__HEADER__INIT;

	h.cluster_id = node->listed_cluster != 0 ? node->listed_cluster : node->cluster;
	h.member_id = node->member;
	h.revision = (int64_t)revision;
	h.raft_term = node->term;
	return h;
}
