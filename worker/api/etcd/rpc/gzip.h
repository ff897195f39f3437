#ifndef WORKER_API_ETCD_RPC_GZIP_H
#define WORKER_API_ETCD_RPC_GZIP_H

#include "common/buf.h"
#include "common/err.h"

/* Replaces the content of *out with the data of a gzip file (RFC 1952), which may have several members. Errors: ERR_BAD_REQUEST if
 * it is malformed, ERR_TOO_LARGE as soon as it has yielded more than `most` bytes. */
enum err gzip_inflate(struct bytes compressed, size_t most, struct buf *out);

#endif
