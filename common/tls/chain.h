#ifndef COMMON_TLS_CHAIN_H
#define COMMON_TLS_CHAIN_H

#include <openssl/x509.h>

/*
 * Common recipes make certificates that etcd accepts and OpenSSL refuses, and their holders would be locked out after a
 * migration. So in etcd mode a refused chain gets a second look, by the rules of Go (docs/decisions/0102).
 * Any thread may call these functions.
 */
enum chain_outcome {
	CHAIN_ACCEPTED,
	CHAIN_REFUSED,
	CHAIN_REFUSED_UNLIKE_GO, /* as far as we can tell, Go would accept it */
};

/* In the place of X509_verify_cert(), which is all that it does without `like_go`. The verdict is in `check`, which must
 * have the purpose that `is_server` says of the certificate. */
enum chain_outcome chain_verify(X509_STORE_CTX *check, bool is_server, bool like_go);
/* Explains such a verdict. Static memory. */
const char *chain_explain(long verdict);

#endif
