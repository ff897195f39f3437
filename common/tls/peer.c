#include <openssl/x509v3.h>
#include <sysexits.h>

#include "common/conf/etcd_mode.h"
#include "common/net/addr.h"
#include "common/tls/chain.h"
#include "common/tls/context.h"

/* The settings of the peer port. With certificates, accepted and dialed connections have their own. */

static bool has_client_certificate(const struct conf *c)
{
	return c->peer_tls_client_certificate.path[0] != '\0';
}

/* Without it, OpenSSL would record a verdict that counts for nothing, and tls_explain() would report that. */
static int accept_any_chain(X509_STORE_CTX *check, void *arg)
{
	(void)check;
	(void)arg;
	return 1;
}

static enum err load_trust(const struct loading *l, struct tls *t, bool verifies)
{
	const struct conf *c = l->conf;

	if (!verifies) {
		SSL_CTX_set_verify(t->ctx, SSL_VERIFY_NONE, NULL);
		SSL_CTX_set_cert_verify_callback(t->ctx, accept_any_chain, NULL);
		return ERR_OK;
	}
	tls_policy_use(
	    &t->policy, t->ctx, c, c->peer_tls_crl, c->peer_tls_allowed_cn, c->peer_tls_allowed_hostname);
	if (c->peer_tls_ca.path[0] != '\0')
		return tls_load_authorities(l, "tls_ca", &c->peer_tls_ca);
	tls_must(SSL_CTX_set_default_verify_paths(t->ctx));
	return ERR_OK;
}

static enum err load_direction(const struct conf *c, struct tls *t, bool dials, struct buf *why)
{
	const struct loading l = { c, "peer", t->ctx, why };
	const enum err e =
	    dials && has_client_certificate(c)
		? tls_load_certificate(&l, &c->peer_tls_client_certificate, &c->peer_tls_client_key)
		: tls_load_certificate(&l, &c->peer_tls_certificate, &c->peer_tls_key);

	return e != ERR_OK
		   ? e
		   : load_trust(&l, t, dials ? !c->peer_tls_self_signed : !c->peer_tls_anonymous_callers);
}

static struct tls *new_peer_tls(void)
{
	struct tls *t = tls_new(TLS1_3_VERSION, SUITES_PEERS);

	/* With a secret too: a server may ignore the secret and show a certificate. No authority is trusted then, so the
	 * dialer refuses it. */
	tls_verify_every_connection(t->ctx, true);
	return t;
}

enum err tls_make_for_peers(const struct conf *c, struct tls **out, struct buf *why)
{
	struct tls *t;
	enum err e;

	*out = NULL;
	if (!conf_has_peer_tls(c))
		return ERR_OK;
	t = new_peer_tls();
	if (c->peer_secret_file.path[0] != '\0') {
		tls_secrets_use(&t->secrets, t->ctx);
		return tls_finish(t, tls_secrets_parse(c, &t->secrets, why), out);
	}
	/* Scripts look for these words of Go. Two nodes always agree on a suite, so an alert is about the certificate. */
	if (etcd_mode_has(c, ETCD_MODE_GO_TLS_PHRASES))
		t->alert_note = " (remote error: tls: bad certificate)";
	t->dialing = new_peer_tls();
	if ((e = load_direction(c, t, false, why)) == ERR_OK)
		e = load_direction(c, t->dialing, true, why);
	return tls_finish(t, e, out);
}

struct tls *tls_for_peers(const struct conf *c)
{
	struct buf why = { 0 };
	struct tls *t;

	if (tls_make_for_peers(c, &t, &why) != ERR_OK)
		fatalx(EX_CONFIG, "%s", buf_text(&why));
	return t;
}

/* --- this node's certificates, as others see them --- */

static enum err check_own_name(const struct conf *c, SSL_CTX *ctx, bool is_for_dialing, struct buf *why)
{
	X509 *own = SSL_CTX_get0_certificate(ctx);

	/* A member that was started in etcd's way is dialed at the URL that its cluster has for it. A caller needs no name. */
	if (c->peer_tls_by_address && (is_for_dialing || tls_names_some_host(own)))
		return ERR_OK;
	if (tls_names_node(own, bytes_text(c->node_id), bytes_text(c->peer_advertise)) ||
	    tls_names_any(own, c->peer_tls_names))
		return ERR_OK;
	return conf_refuse(c, why, "peer", is_for_dialing ? "tls_client_certificate" : "tls_certificate",
	    "other nodes would refuse %s: its subjectAltName must have the id %s, the host of %s, or one of "
	    "[peer] tls_names",
	    is_for_dialing ? c->peer_tls_client_certificate.path : c->peer_tls_certificate.path, c->node_id,
	    c->peer_advertise);
}

/* Its time is not checked here: a node must start even if its clock is not set yet. */
static enum err check_own_certificate(const struct conf *c, const struct tls *t, bool dials, struct buf *why)
{
	const bool is_for_dialing = dials && has_client_certificate(c);
	const char *users = !has_client_certificate(c) && !c->peer_tls_anonymous_callers
				? "servers and for clients"
			    : dials ? "clients"
				    : "servers";
	SSL_CTX *ctx = dials ? t->dialing->ctx : t->ctx;
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	STACK_OF(X509) *chain = NULL;
	enum err e;

	tls_must(check != NULL && SSL_CTX_get0_chain_certs(ctx, &chain) == 1);
	tls_must(X509_STORE_CTX_init(
	    check, SSL_CTX_get_cert_store(t->dialing->ctx), SSL_CTX_get0_certificate(ctx), chain));
	tls_must(
	    X509_STORE_CTX_set_purpose(check, dials ? X509_PURPOSE_SSL_CLIENT : X509_PURPOSE_SSL_SERVER));
	X509_STORE_CTX_set_flags(check, X509_V_FLAG_NO_CHECK_TIME);
	if (chain_verify(check, !dials, tls_is_like_go(c)) == CHAIN_ACCEPTED)
		e = check_own_name(c, ctx, is_for_dialing, why);
	else
		e = conf_refuse(c, why, "peer", is_for_dialing ? "tls_client_certificate" : "tls_certificate",
		    "%s must be signed by a CA in %s, for %s: %s",
		    is_for_dialing ? c->peer_tls_client_certificate.path : c->peer_tls_certificate.path,
		    c->peer_tls_ca.path[0] != '\0' ? c->peer_tls_ca.path : "the system's store", users,
		    chain_explain(X509_STORE_CTX_get_error(check)));
	X509_STORE_CTX_free(check);
	return e;
}

enum err tls_check_own_certificates(const struct conf *c, struct buf *why)
{
	struct tls *t = NULL;
	enum err e;

	if (c->peer_secret_file.path[0] != '\0' || c->peer_tls_self_signed)
		return ERR_OK;
	if ((e = tls_make_for_peers(c, &t, why)) != ERR_OK || t == NULL)
		return e;
	if ((e = check_own_certificate(c, t, false, why)) == ERR_OK && !c->peer_tls_anonymous_callers)
		e = check_own_certificate(c, t, true, why);
	tls_unref(t);
	return e;
}

static bool names_advertised_host(const struct conf *c, X509 *own)
{
	const struct bytes peer = bytes_text(c->peer_advertise);
	struct addr a;

	return !addr_parse(peer, &a) || tls_names_node(own, bytes_text(a.host), peer) ||
	       tls_names_by_wildcard(own, bytes_text(a.host)) || tls_names_any(own, c->peer_tls_names);
}

enum name_doubt { DOUBT_SERVER_NAMES, DOUBT_CALLER_NAMES, DOUBT_SERVER_HOST, DOUBT_CALLER_HOST, NAME_DOUBTS };

static const char *doubt_allowed_names(const struct tls_policy *p, X509 *own)
{
	const int verdict = tls_policy_judge_names(p, own);

	return verdict == X509_V_OK ? NULL : tls_policy_explain(verdict);
}

static void list_name_doubts(const struct conf *c, const char *out[static NAME_DOUBTS])
{
	static const char no_host[] = "it does not name the host of this node's configured peer URL";
	X509 *server, *caller;
	struct tls *t;

	if (c->peer_secret_file.path[0] != '\0' || c->peer_tls_self_signed || (t = tls_for_peers(c)) == NULL)
		return;
	server = SSL_CTX_get0_certificate(t->ctx);
	caller = SSL_CTX_get0_certificate(t->dialing->ctx);
	out[DOUBT_SERVER_NAMES] = doubt_allowed_names(&t->dialing->policy, server);
	if (!c->peer_tls_anonymous_callers)
		out[DOUBT_CALLER_NAMES] = doubt_allowed_names(&t->policy, caller);
	if (c->peer_tls_by_address && !names_advertised_host(c, server))
		out[DOUBT_SERVER_HOST] = no_host;
	if (c->peer_tls_by_address && !c->peer_tls_anonymous_callers && !c->peer_tls_any_caller &&
	    tls_names_some_host(caller) && !names_advertised_host(c, caller))
		out[DOUBT_CALLER_HOST] = no_host;
	tls_unref(t);
}

const char *tls_doubt_own_names(const struct conf *c, const struct conf *running)
{
	const char *now[NAME_DOUBTS] = { 0 }, *before[NAME_DOUBTS] = { 0 };

	list_name_doubts(c, now);
	list_name_doubts(running, before);
	for (size_t i = 0; i < NAME_DOUBTS; i++)
		if (now[i] != NULL && before[i] == NULL)
			return now[i];
	return NULL;
}
