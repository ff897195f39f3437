#ifndef COMMON_TLS_SECRETS_H
#define COMMON_TLS_SECRETS_H

#include <openssl/ssl.h>

#include "common/tls/tls.h"

/* The shared secrets of [peer] secret_file, as external pre-shared keys of TLS 1.3 (RFC 8446 §2.2, RFC 9257). Only for
 * this folder. */
struct tls_secrets {
	struct tls_secret {
		uint8_t key[TLS_SECRET_BYTES];
		char identity[33]; /* sent in clear; 32 hexadecimal digits of a keyed hash */
	} list[TLS_SECRETS_MAX];
	size_t count;
};

/* Parses the file into *s, which must be zeroed. Errors as for tls_check(). */
enum err tls_secrets_parse(const struct conf *c, struct tls_secrets *s, struct buf *why);
/* Makes connections offer the first secret, and accept all. Borrows `s` for the life of the context. */
void tls_secrets_use(struct tls_secrets *s, SSL_CTX *ctx);

#endif
