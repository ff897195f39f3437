#ifndef COMMON_TLS_GO_RULES_H
#define COMMON_TLS_GO_RULES_H

#include <openssl/x509.h>

/*
 * Where etcd mode takes a chain that OpenSSL refuses (chain.h), it must not take one that etcd refuses too. So these are the
 * demands of Go's crypto/x509, apart from trust, signatures and dates. Any thread may call these functions.
 */

/* Verdicts beside OpenSSL's X509_V_ERR_*. */
enum {
	GO_RULES_UNSUPPORTED = 1000, /* an encoding or algorithm that Go does not take */
	GO_RULES_POLICIES, /* all else is fine, but only Go evaluates constraints and mappings of policies */
};

/* Go ends a handshake in which any certificate fails here, even one that it does not need. */
bool go_rules_can_parse(X509 *x);
/* The path begins with the trusted certificate, and ends with that of a server or a client. Returns X509_V_OK or a verdict. */
int go_rules_judge(X509 *const *path, int count, bool is_server);

#endif
