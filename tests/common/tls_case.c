#include "tests/common/tls_case.h"

#include <assert.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

struct tls *tls_case_secrets(const char *digits)
{
	struct conf *c = conf_new();
	struct buf why = { 0 };
	struct tls *t;

	assert(conf_set(c, "peer", "secret_file", "secret", &why) == ERR_OK);
	for (; *digits != '\0'; digits++) {
		memset(buf_extend(&c->peer_secret_file.content, 2 * TLS_SECRET_BYTES), *digits,
		    2 * TLS_SECRET_BYTES);
		buf_append_text(&c->peer_secret_file.content, "\n");
	}
	t = tls_for_peers(c);
	conf_free(c);
	return t;
}

X509 *tls_case_certificate(const char *name, EVP_PKEY **key)
{
	EVP_PKEY *made = EVP_EC_gen("P-256");
	X509 *x = X509_new();
	char *dns = xasprintf("DNS:%s", name);
	X509_EXTENSION *names = X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, dns);

	X509_add_ext(x, names, -1);
	X509_EXTENSION_free(names);
	free(dns);
	X509_NAME_add_entry_by_txt(
	    X509_get_subject_name(x), "CN", MBSTRING_ASC, (const uint8_t *)name, -1, -1, 0);
	X509_set_issuer_name(x, X509_get_subject_name(x));
	X509_gmtime_adj(X509_getm_notBefore(x), -3600);
	X509_gmtime_adj(X509_getm_notAfter(x), 3600);
	X509_set_pubkey(x, made);
	assert(X509_sign(x, made, EVP_sha256()) > 0);
	if (key != NULL)
		*key = made;
	else
		EVP_PKEY_free(made);
	return x;
}
