#ifndef COMMON_TLS_POLICY_H
#define COMMON_TLS_POLICY_H

#include <openssl/ssl.h>

#include "common/conf/conf.h"

/* Which of the certificates that the authorities have signed are accepted. Begin with zeros. */
struct tls_policy {
	char *crl_path, *common_names, *host_names;
	bool like_go; /* see chain.h */
};

/*
 * Applies the policy to every certificate that the context verifies. It copies the texts, of which an empty one asks for nothing.
 * Each handshake reads the revocation list (crl.h), and fails if it cannot. The names are lists with commas, and the
 * certificate needs a name of each list. The context borrows `p`.
 */
void tls_policy_use(struct tls_policy *p, SSL_CTX *ctx, const struct conf *c, const char *crl_path,
    const char *common_names, const char *host_names);
/* X509_V_OK, or why a handshake would refuse the names of the certificate. */
int tls_policy_judge_names(const struct tls_policy *p, X509 *certificate);
/* Verifies the chain of the server as a policy does, and nothing else. For a context of libcurl. */
void tls_policy_verify_like_go(SSL_CTX *ctx);
void tls_policy_fini(struct tls_policy *p);
/* Explains a result of SSL_get_verify_result(). Static memory. */
const char *tls_policy_explain(long verdict);

#endif
