#ifndef WORKER_API_ETCD_RPC_JSON_MAPPING_H
#define WORKER_API_ETCD_RPC_JSON_MAPPING_H

#include "common/format/grpc_wire.h"
#include "worker/api/etcd/rpc/error.h"
#include "worker/api/etcd/rpc/proto.h"
#include "worker/api/json/json_writer.h"

/* Translates between protobuf's encoding and its JSON mapping, for any message of etcd.proto. protobuf-c's descriptors say which
 * fields there are. No struct is built in between, because a Range may have millions of records. */

/* Appends the encoding of the first JSON value of the text. An empty text is an empty message. Fails like etcd_fail(). */
enum grpc_code json_mapping_decode(
    struct bytes text, const ProtobufCMessageDescriptor *type, struct buf *to, struct buf *why);
/* Writes a message that this process has packed. Fields that the encoding lacks are left out. One that is not repeated must
 * not be there twice. */
void json_mapping_encode(struct json_writer *w, const ProtobufCMessageDescriptor *type, struct bytes encoded);

/* Does the same for a message that comes in parts. The members keep the order of the fields, so the values of a repeated field must
 * follow each other. */
struct json_encoder;

/* Begins a message of this size. Borrows `to`, which the caller may empty at any time. */
struct json_encoder *json_encoder_new(struct buf *to, const ProtobufCMessageDescriptor *type, uint64_t size);
/* Encodes about `most` of the next bytes, and returns their number. `more` must end between two fields, at any depth. */
size_t json_encoder_put(struct json_encoder *e, struct bytes more, size_t most);
/* Accepts NULL. */
void json_encoder_free(struct json_encoder *e);

/* --- for both directions --- */

/* A field as etcd declares it. At most one of the last three is set. */
struct json_mapping {
	const char *name;
	bool text; /* a string, and not bytes in base64 */
	const ProtobufCMessageDescriptor *message;
	const char *const *values; /* the names of an enum's values from 0 on, and then NULL */
};

struct json_mapping json_mapping_of(
    const ProtobufCMessageDescriptor *type, const ProtobufCFieldDescriptor *field);

#endif
