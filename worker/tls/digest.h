#ifndef WORKER_TLS_DIGEST_H
#define WORKER_TLS_DIGEST_H

#include "common/mem.h"

#define DIGEST_BYTES 32

/* Computes SHA-256, and keeps no copy of the data. For one thread only. */
void digest_compute(struct bytes data, uint8_t out[DIGEST_BYTES]);

#endif
