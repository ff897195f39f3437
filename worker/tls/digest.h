#ifndef WORKER_TLS_DIGEST_H
#define WORKER_TLS_DIGEST_H

#include "common/mem.h"

#define DIGEST_BYTES 32

/* Computes SHA-256, and keeps no copy of the data. For one thread only. */
void digest_compute(struct bytes data, uint8_t out[DIGEST_BYTES]);
/* The same, but several times faster for a long text that has come before. */
void digest_recall(struct bytes data, uint8_t out[DIGEST_BYTES]);
/* HMAC with SHA-256. */
void digest_sign(struct bytes key, struct bytes data, uint8_t out[DIGEST_BYTES]);
/* Takes the same time wherever they differ. */
bool digest_equal(const void *a, const void *b, size_t size);

/* The first eight bytes of the SHA-1, big endian, from which etcd makes the ids of members and clusters. */
uint64_t digest_etcd_id(struct bytes data);

#endif
