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
