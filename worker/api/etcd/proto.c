#include "worker/api/etcd/proto.h"

#include <stdalign.h>
#include <stdlib.h>

/* Holds a usual request whole, and is small enough for malloc's cache of each thread. */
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

void *proto_unpack(struct proto_memory *m, const ProtobufCMessageDescriptor *type, struct bytes encoded)
{
	ProtobufCAllocator allocator = { allocate_for_proto, keep_for_proto, m };

	return protobuf_c_message_unpack(type, &allocator, encoded.size, encoded.data);
}

void proto_pack(struct buf *to, const ProtobufCMessage *message)
{
	size_t size = protobuf_c_message_get_packed_size(message);

	if (size > 0)
		to->size += protobuf_c_message_pack(message, buf_reserve(to, size));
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

	h.cluster_id = node->cluster;
	h.member_id = node->member;
	h.revision = (int64_t)revision;
	h.raft_term = node->term;
	return h;
}
