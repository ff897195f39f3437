#ifndef COMMON_FORMAT_GRPC_WIRE_H
#define COMMON_FORMAT_GRPC_WIRE_H

/* Before each message of gRPC: whether it is compressed, and its size. */
#define GRPC_PREFIX_BYTES 5

/* The low three bits of a field's tag in protobuf. */
enum wire_type {
	WIRE_VARINT = 0,
	WIRE_64_BITS = 1,
	WIRE_DELIMITED = 2,
	WIRE_GROUP_BEGIN = 3,
	WIRE_GROUP_END = 4,
	WIRE_32_BITS = 5
};

#endif
