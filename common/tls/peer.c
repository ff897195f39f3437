#include <openssl/x509v3.h>
#include <sysexits.h>

#include "common/tls/context.h"

/* The settings of the peer port. */

static enum err check_own_name(const struct loading *l)
{
	X509 *own = SSL_CTX_get0_certificate(l->ctx);
	const struct conf *c = l->conf;

	/* A member that was started in etcd's way is dialed at the URL that its cluster has for it. */
	if (c->peer_tls_by_address && tls_names_some_host(own))
		return ERR_OK;
	if (tls_names_node(own, bytes_text(c->node_id), bytes_text(c->peer_advertise)) ||
	    tls_names_any(own, c->peer_tls_names))
		return ERR_OK;
	return conf_refuse(c, l->why, "peer", "tls_certificate",
	    "other nodes would refuse %s: its subjectAltName must have the id %s, the host of %s, or one of "
	    "[peer] tls_names",
	    c->peer_tls_certificate.path, c->node_id, c->peer_advertise);
}

/* Finds a certificate that nodes with the same authorities would refuse. Its time is not checked here: a node must start
 * even if its clock is not set yet. */
static enum err check_own_certificate(const struct loading *l, int purpose)
{
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	STACK_OF(X509) *chain = NULL;
	enum err e = ERR_OK;

	tls_must(check != NULL && SSL_CTX_get0_chain_certs(l->ctx, &chain) == 1);
	tls_must(X509_STORE_CTX_init(
	    check, SSL_CTX_get_cert_store(l->ctx), SSL_CTX_get0_certificate(l->ctx), chain));
	tls_must(X509_STORE_CTX_set_purpose(check, purpose));
	X509_STORE_CTX_set_flags(check, X509_V_FLAG_NO_CHECK_TIME);
	if (X509_verify_cert(check) != 1)
		e = conf_refuse(l->conf, l->why, "peer", "tls_certificate",
		    "%s must be signed by an authority in %s, for servers and for clients: %s",
		    l->conf->peer_tls_certificate.path, l->conf->peer_tls_ca.path,
		    X509_verify_cert_error_string(X509_STORE_CTX_get_error(check)));
	X509_STORE_CTX_free(check);
	return e;
}

static enum err load_peer_certificates(const struct loading *l)
{
	const struct conf *c = l->conf;
	enum err e;

	if ((e = tls_load_certificate(l, &c->peer_tls_certificate, &c->peer_tls_key)) != ERR_OK ||
	    (e = tls_load_authorities(l, "tls_ca", &c->peer_tls_ca)) != ERR_OK ||
	    (e = check_own_certificate(l, X509_PURPOSE_SSL_SERVER)) != ERR_OK ||
	    (e = check_own_name(l)) != ERR_OK)
		return e;
	return check_own_certificate(l, X509_PURPOSE_SSL_CLIENT);
}

enum err tls_make_for_peers(const struct conf *c, struct tls **out, struct buf *why)
{
	bool shares_secret = c->peer_secret_file.path[0] != '\0';
	struct tls *t;

	*out = NULL;
	if (!shares_secret && c->peer_tls_certificate.path[0] == '\0')
		return ERR_OK;
	t = tls_new(TLS1_3_VERSION, SUITES_PEERS);
	/* With a secret too: a server may ignore the secret and show a certificate. No authority is trusted then, so the
	 * dialer refuses it. */
	tls_verify_every_connection(t->ctx, true);
	tls_policy_use(
	    &t->policy, t->ctx, c->peer_tls_crl, c->peer_tls_allowed_cn, c->peer_tls_allowed_hostname);
	if (!shares_secret)
		return tls_finish(
		    t, load_peer_certificates(&(struct loading){ c, "peer", t->ctx, why }), out);
	tls_secrets_use(&t->secrets, t->ctx);
	return tls_finish(t, tls_secrets_parse(c, &t->secrets, why), out);
}

struct tls *tls_for_peers(const struct conf *c)
{
	struct buf why = { 0 };
	struct tls *t;

	if (tls_make_for_peers(c, &t, &why) != ERR_OK)
		fatalx(EX_CONFIG, "%s", buf_text(&why));
	return t;
}
