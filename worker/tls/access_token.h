#ifndef WORKER_TLS_ACCESS_TOKEN_H
#define WORKER_TLS_ACCESS_TOKEN_H

#include "worker/tls/digest.h"

/* Makes a token of 256 random bits. The caller wipes and frees it. */
char *access_token_new(uint8_t digest[DIGEST_BYTES]);

#endif
