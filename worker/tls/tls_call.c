#include "worker/tls/tls_call.h"

#include <ctype.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdlib.h>

struct tls_call {
	SSL *ssl;
	bool is_refused;
};

struct tls_call *tls_call_open(struct tls *t, int fd, const struct addr *to, char *problem)
{
	struct tls_call *c = xcalloc(1, sizeof(*c));

	c->ssl = tls_dialed_connection(t, to);
	if (SSL_set_min_proto_version(c->ssl, TLS1_2_VERSION) == 1 && SSL_set_fd(c->ssl, fd) == 1 &&
	    SSL_connect(c->ssl) == 1)
		return c;
	tls_explain(t, c->ssl, problem);
	tls_call_close(c);
	return NULL;
}

void tls_call_close(struct tls_call *c)
{
	SSL_free(c->ssl);
	free(c);
}

ssize_t tls_call_send(struct tls_call *c, struct bytes data)
{
	return SSL_write(c->ssl, data.data, (int)data.size);
}

ssize_t tls_call_receive(struct tls_call *c, void *to, size_t size)
{
	const int n = SSL_read(c->ssl, to, (int)size);
	const int reason = ERR_GET_REASON(ERR_peek_error());

	c->is_refused =
	    n <= 0 && reason >= SSL_AD_REASON_OFFSET && reason <= SSL_AD_REASON_OFFSET + UINT8_MAX;
	return n;
}

bool tls_call_is_refused(const struct tls_call *c)
{
	return c->is_refused;
}

struct x509_st *tls_call_certificate(const struct tls_call *c)
{
	return SSL_get0_peer_certificate(c->ssl);
}

struct x509_st *tls_call_own_certificate(struct tls *t, bool dials)
{
	SSL *ssl = dials ? tls_dialed_connection(t, &(struct addr){ 0 }) : tls_connection(t);
	X509 *own = SSL_CTX_get0_certificate(SSL_get_SSL_CTX(ssl));

	SSL_free(ssl);
	return own;
}

/* With a comma, a blank or a NUL, one name would pass for another. */
static bool is_plain_host(const ASN1_STRING *name)
{
	for (int i = 0; i < ASN1_STRING_length(name); i++) {
		const int c = ASN1_STRING_get0_data(name)[i];

		if (!isalnum(c) && c != '.' && c != '-' && c != '_' && c != '*')
			return false;
	}
	return true;
}

void tls_call_list_hosts(struct x509_st *certificate, struct buf *out)
{
	GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);

	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);

		if (name->type == GEN_DNS && is_plain_host(name->d.dNSName))
			buf_printf(out, "%s%.*s", out->size > 0 ? "," : "",
			    ASN1_STRING_length(name->d.dNSName),
			    (const char *)ASN1_STRING_get0_data(name->d.dNSName));
	}
	GENERAL_NAMES_free(names);
}
