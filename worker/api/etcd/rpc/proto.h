#ifndef WORKER_API_ETCD_RPC_PROTO_H
#define WORKER_API_ETCD_RPC_PROTO_H

#include "build/etcd.pb-c.h"
#include "common/buf.h"
#include "worker/api/call.h"
#include "worker/kv/format/format.h"

/* Reads and writes the messages of worker/api/etcd/etcd.proto, by protobuf-c. */

/* A few bytes can stand for a large struct, so the messages of one request have a limit together. */
#define PROTO_MEMORY_MAX ((size_t)32 << 20)

/* Holds decoded messages. Zeroed memory is empty. */
struct proto_memory {
	struct proto_block *blocks;
	size_t total;
	bool exceeded; /* a message has failed because of PROTO_MEMORY_MAX */
};

/* Frees all its messages. It is empty afterwards. */
void proto_memory_free(struct proto_memory *m);
/* Frees a large field of one of its messages, which must not be read afterwards. Returns how much m->total has fallen. */
size_t proto_memory_release(struct proto_memory *m, ProtobufCBinaryData field);
/* Decodes a message of this type, such as &etcd__put_request__descriptor, into `m`. It does not borrow from `encoded`.
 * NULL: it is malformed, or m->exceeded is set. */
void *proto_unpack(struct proto_memory *m, const ProtobufCMessageDescriptor *type, struct bytes encoded);
/* Appends the encoding. Several messages of one type, one after the other, read as one that has the fields of all. */
void proto_pack(struct buf *to, const ProtobufCMessage *message);

/* Appends the field that every response begins with. */
void proto_put_header(struct buf *to, const Etcd__Header *h);
/* Appends a field that is an integer, unless it is 0. Its number must be below 16. */
void proto_put_integer(struct buf *to, unsigned number, int64_t value);
/* Appends what precedes the content of a field that is a message of this size. Its number must be below 16. */
void proto_begin_field(struct buf *to, unsigned number, uint64_t size);
/* Returns the size of that whole field. */
uint64_t proto_field_bytes(uint64_t size);
/* Appends a field that is a KeyValue. Its number must be below 16. */
void proto_put_key_value(struct buf *to, unsigned number, const struct kv_record *r);
/* Returns the size of that whole field. The value needs no data. */
uint64_t proto_key_value_bytes(const struct kv_record *r);

/* These three borrow. */
static inline struct bytes proto_bytes(ProtobufCBinaryData d)
{
	return bytes_of(d.data, d.len);
}

static inline ProtobufCBinaryData proto_data(struct bytes b)
{
	return (ProtobufCBinaryData){ b.size, (uint8_t *)b.data };
}

Etcd__KeyValue proto_key_value(const struct kv_record *r);
Etcd__Header proto_header(const struct call_node *node, uint64_t revision);

#endif
