#ifndef COMMON_TLS_GO_NAMES_H
#define COMMON_TLS_GO_NAMES_H

#include <openssl/x509.h>

/* The part of go_rules.h about alternative names and name constraints. Go knows four kinds: hosts, IP addresses, mail addresses
 * and URIs. Unlike OpenSSL, it never applies a constraint to the subject. */

enum go_names_form {
	GO_NAMES_GOOD,
	GO_NAMES_UNKNOWN, /* a critical extension depends on another kind */
	GO_NAMES_MALFORMED,
};
enum go_names_form go_names_inspect(const X509 *x);
/* Do the constraints of the authority allow the names of `x`? Returns X509_V_OK or a verdict. */
int go_names_judge(const X509 *x, const X509 *authority);

#endif
