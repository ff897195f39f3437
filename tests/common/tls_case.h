#ifndef TESTS_COMMON_TLS_CASE_H
#define TESTS_COMMON_TLS_CASE_H

#include <openssl/types.h>

#include "common/tls/tls.h"

/* Settings for the peer port with one secret for each digit, which is that digit 64 times. */
struct tls *tls_case_secrets(const char *digits);
/* A self-signed certificate with this DNS name, which is also its common name. The caller frees it, and the key unless `key` is NULL. */
X509 *tls_case_certificate(const char *name, EVP_PKEY **key);

#endif
