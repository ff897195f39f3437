#ifndef WORKER_API_ETCD_RPC_ERROR_H
#define WORKER_API_ETCD_RPC_ERROR_H

#include "worker/api/dialect.h"

/* How a call fails: with one of gRPC's codes, and a text. The functions here replace the content of `why` by the text. */

enum grpc_code {
	GRPC_OK = 0,
	GRPC_CANCELLED = 1,
	GRPC_UNKNOWN = 2,
	GRPC_INVALID_ARGUMENT = 3,
	GRPC_DEADLINE_EXCEEDED = 4,
	GRPC_NOT_FOUND = 5,
	GRPC_ALREADY_EXISTS = 6,
	GRPC_PERMISSION_DENIED = 7,
	GRPC_RESOURCE_EXHAUSTED = 8,
	GRPC_FAILED_PRECONDITION = 9,
	GRPC_ABORTED = 10,
	GRPC_OUT_OF_RANGE = 11,
	GRPC_UNIMPLEMENTED = 12,
	GRPC_INTERNAL = 13,
	GRPC_UNAVAILABLE = 14,
	GRPC_DATA_LOSS = 15,
	GRPC_UNAUTHENTICATED = 16,
};

enum etcd_error {
#define ETCD_ERROR(NAME, code, text) ETCD_##NAME,
#include "worker/api/etcd/rpc/error.def"
#undef ETCD_ERROR
};

/* Fails with one of etcd's errors. */
enum grpc_code etcd_fail(struct buf *why, enum etcd_error e);
/* Fails for a reason that etcd does not have. The text begins with "holdfast: ". */
enum grpc_code etcd_fail_with(struct buf *why, enum grpc_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same with the text that another layer has made for this error. */
enum grpc_code etcd_fail_with_text(struct buf *why, enum grpc_code code, enum err e, struct bytes text);
/* Fails for an answer that has an error: with etcd's error if there is one of that meaning, else with the answer's
 * sentence. Uses `error`, `text`, `needs` and `result.error`. */
enum grpc_code etcd_fail_for(struct buf *why, const struct answer *a);
/* The same for a stream that has been served. If a new login may help, it ends with Unavailable, after which clients resume. */
enum grpc_code etcd_fail_for_running(struct buf *why, const struct answer *a, bool by_login);

#endif
