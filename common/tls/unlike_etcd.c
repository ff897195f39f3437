#include <openssl/x509v3.h>

#include "common/tls/chain.h"
#include "common/tls/context.h"

/* A migration must not lock out those whom etcd serves. The check sees no client's certificate, but it sees
 * the member's own, which most likely come from the same recipe. */

/* Returns X509_V_OK also if etcd would refuse the chain as well. */
static int judge_unlike_go(
    const struct conf *c, STACK_OF(X509) * chain, const struct conf_file *authorities, bool is_server)
{
	struct tls *t = tls_new(TLS1_2_VERSION, SUITES_HTTP);
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	struct buf why = { 0 };
	int verdict = X509_V_OK;

	if (tls_load_authorities(&(struct loading){ c, "peer", t->ctx, &why }, "tls_ca", authorities) ==
	    ERR_OK) {
		tls_must(check != NULL && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(t->ctx),
					      sk_X509_value(chain, 0), chain));
		tls_must(X509_STORE_CTX_set_default(check, is_server ? "ssl_server" : "ssl_client"));
		X509_STORE_CTX_set_flags(check, X509_V_FLAG_NO_CHECK_TIME);
		X509_VERIFY_PARAM_set_auth_level(
		    X509_STORE_CTX_get0_param(check), SSL_CTX_get_security_level(t->ctx));
		if (chain_verify(check, is_server, true) == CHAIN_REFUSED_UNLIKE_GO)
			verdict = X509_STORE_CTX_get_error(check);
	}
	X509_STORE_CTX_free(check);
	tls_unref(t);
	buf_free(&why);
	return verdict;
}

static void report_own_chain(
    const struct conf *c, const struct conf_file *own, const struct conf_file *authorities, bool is_server)
{
	STACK_OF(X509) *chain = tls_parse_certificates(own);
	const int verdict = chain != NULL ? judge_unlike_go(c, chain, authorities, is_server) : X509_V_OK;

	if (verdict != X509_V_OK)
		log_errorx("Holdfast would refuse %s and certificates like it, although a CA in %s signed "
			   "it: %s. Issue new ones",
		    own->path, authorities->path, chain_explain(verdict));
	sk_X509_pop_free(chain, X509_free);
}

/* In TLS 1.2, OpenSSL does not sign with such a key. */
static void report_unfit_usage(const struct conf *c)
{
	STACK_OF(X509) *chain = tls_parse_certificates(&c->http_tls_certificate);
	X509 *x = sk_X509_value(chain, 0);

	if (x != NULL && EVP_PKEY_is_a(X509_get0_pubkey(x), "EC") &&
	    (X509_get_key_usage(x) & KU_DIGITAL_SIGNATURE) == 0 && c->http_tls_min != PROTOCOL_1_3)
		(c->http_tls_max == PROTOCOL_1_2 ? log_errorx : log_warnx)(
		    "%s has an ECDSA key without the key usage digitalSignature, so it cannot serve TLS 1.2 "
		    "clients. Issue one with that usage",
		    c->http_tls_certificate.path);
	sk_X509_pop_free(chain, X509_free);
}

void tls_report_unlike_etcd(const struct conf *c)
{
	const bool has_two = c->peer_tls_client_certificate.path[0] != '\0';

	report_own_chain(c, &c->http_tls_certificate, &c->http_tls_client_ca, false);
	report_own_chain(c, &c->cluster_tls_certificate, &c->http_tls_client_ca, false);
	report_unfit_usage(c);
	report_own_chain(c, &c->peer_tls_certificate, &c->peer_tls_ca, true);
	report_own_chain(
	    c, has_two ? &c->peer_tls_client_certificate : &c->peer_tls_certificate, &c->peer_tls_ca, false);
}
