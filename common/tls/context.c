#include "common/tls/context.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#include "common/report/etcd_words.h"

/* Elliptic curves only: a stranger who chose a large finite-field group could make a handshake far more expensive. */
#define GROUPS "X25519:P-256:P-384:P-521"
/* From OpenSSL 3.5 on. A dialer sends a key for both starred groups, so an older peer costs no further round trip. */
#define POST_QUANTUM_GROUPS "*X25519MLKEM768/*" GROUPS
/* Forward secrecy and authenticated encryption. */
#define CIPHERS_1_2 "ECDHE+AESGCM:ECDHE+CHACHA20"
/* 112 bits: RSA keys of 2048 bits, and no signatures with SHA-1. */
#define SECURITY_LEVEL_LEAST 2
#define WE_REFUSE "the certificate of the other side is refused"
#define THEY_REFUSE "the other side refuses this node"

struct tls *tls_new(int version_least, const char *suites)
{
	struct tls *t = xcalloc(1, sizeof(*t));

	t->refs = 1;
	tls_must((t->ctx = SSL_CTX_new(TLS_method())) != NULL);
	tls_must(SSL_CTX_set_min_proto_version(t->ctx, version_least));
	tls_must(SSL_CTX_set_ciphersuites(t->ctx, suites));
	tls_must(SSL_CTX_set_cipher_list(t->ctx, CIPHERS_1_2));
	if (SSL_CTX_set1_groups_list(t->ctx, POST_QUANTUM_GROUPS) != 1) {
		ERR_clear_error();
		tls_must(SSL_CTX_set1_groups_list(t->ctx, GROUPS));
	}
	if (SSL_CTX_get_security_level(t->ctx) < SECURITY_LEVEL_LEAST)
		SSL_CTX_set_security_level(t->ctx, SECURITY_LEVEL_LEAST);
	SSL_CTX_set_options(t->ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
					SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
	/* The system's openssl.cnf must not allow a pre-shared key without forward secrecy, or add authorities. */
	SSL_CTX_clear_options(t->ctx, SSL_OP_ALLOW_NO_DHE_KEX);
	tls_must(SSL_CTX_set0_verify_cert_store(t->ctx, NULL));
	SSL_CTX_set_mode(t->ctx, SSL_MODE_NO_AUTO_CHAIN);
	SSL_CTX_set_session_cache_mode(t->ctx, SSL_SESS_CACHE_OFF);
	return t;
}

void tls_verify_every_connection(SSL_CTX *ctx, bool required)
{
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | (required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0), NULL);
	SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET);
	tls_must(SSL_CTX_set_num_tickets(ctx, 0));
}

enum err tls_finish(struct tls *t, enum err e, struct tls **out)
{
	if (e == ERR_OK)
		*out = t;
	else
		tls_unref(t);
	return e;
}

struct tls *tls_ref(struct tls *t)
{
	if (t != NULL)
		t->refs++;
	return t;
}

void tls_unref(struct tls *t)
{
	if (t == NULL || --t->refs > 0)
		return;
	tls_unref(t->dialing);
	SSL_CTX_free(t->ctx);
	tls_policy_fini(&t->policy);
	explicit_bzero(t, sizeof(*t));
	free(t);
}

struct ssl_st *tls_connection(struct tls *t)
{
	SSL *ssl = SSL_new(t->ctx);

	tls_must(ssl != NULL);
	return ssl;
}

struct ssl_st *tls_dialed_connection(struct tls *t, const struct addr *to)
{
	SSL *ssl = tls_connection(t->dialing != NULL ? t->dialing : t);

	/* RFC 6066 §3: neither an IP address nor a final dot. */
	if (addr_has_name(to)) {
		const size_t size = strlen(to->host);
		char *name = bytes_dup_text(bytes_of(to->host, size - (to->host[size - 1] == '.')));

		if (SSL_set_tlsext_host_name(ssl, name) != 1)
			ERR_clear_error();
		free(name);
	}
	return ssl;
}

/* OpenSSL's own words for these errors do not mention the secret. Returns NULL for other errors. */
static const char *explain_with_secret(int reason)
{
	switch (reason) {
	case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
	case SSL_R_BINDER_DOES_NOT_VERIFY:
		return "the other side offers no secret that is in this node's [peer] secret_file";
	case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
		return "the other side does not accept the first secret in this node's [peer] secret_file";
	case SSL_R_CERTIFICATE_VERIFY_FAILED:
		return "the other side presents a certificate, but this node uses [peer] secret_file";
	}
	return NULL;
}

bool tls_is_refusal(const char *explanation)
{
	return strstr(explanation, WE_REFUSE) != NULL || strstr(explanation, THEY_REFUSE) != NULL;
}

void tls_explain(const struct tls *t, const struct ssl_st *ssl, char *out)
{
	int reason = ERR_GET_REASON(ERR_peek_error());
	long verdict = SSL_get_verify_result(ssl);

	if (t->secrets.count > 0 && explain_with_secret(reason) != NULL)
		snprintf(out, TLS_REASON_BYTES, "%.*s", TLS_REASON_BYTES - 1,
		    etcd_words_of(explain_with_secret(reason)).text);
	else if (verdict != X509_V_OK && !SSL_session_reused(ssl))
		snprintf(out, TLS_REASON_BYTES, WE_REFUSE ": %s", tls_policy_explain(verdict));
	else if (reason == SSL_R_WRONG_VERSION_NUMBER)
		snprintf(out, TLS_REASON_BYTES, "the other side does not speak TLS");
	else if (reason >= SSL_AD_REASON_OFFSET && reason <= SSL_AD_REASON_OFFSET + UINT8_MAX)
		snprintf(out, TLS_REASON_BYTES, THEY_REFUSE ": %s%s", tls_reason(),
		    t->alert_note != NULL ? t->alert_note : "");
	else
		snprintf(out, TLS_REASON_BYTES, "TLS failed: %s", tls_reason());
}
