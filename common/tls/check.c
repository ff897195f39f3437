#include "common/tls/context.h"
#include "common/tls/crl.h"
#include "common/conf/etcd_mode.h"

/* The supervisor's check of all files that a configuration names for TLS. */

static enum err check_cluster_files(const struct conf *c, struct buf *why)
{
	bool trusts = c->cluster_tls_ca.path[0] != '\0', shows = c->cluster_tls_certificate.path[0] != '\0';
	struct loading l = { c, "cluster", NULL, why };
	enum err e = ERR_OK;
	struct tls *t;

	if (!trusts && !shows)
		return ERR_OK;
	t = tls_new(TLS1_2_VERSION, SUITES_HTTP);
	l.ctx = t->ctx;
	if (trusts)
		e = tls_load_authorities(&l, "tls_ca", &c->cluster_tls_ca);
	if (shows && e == ERR_OK)
		e = tls_load_certificate(&l, &c->cluster_tls_certificate, &c->cluster_tls_key);
	tls_unref(t);
	return e;
}

/* etcd starts without the file, and serves its clients once it is there. */
static enum err check_crl_file(const struct conf *c, const char *section, const char *path, struct buf *why)
{
	struct buf reason = { 0 };
	struct crl *crl = path[0] == '\0' ? NULL : crl_read(path, &reason);
	enum err e = ERR_OK;

	if (reason.size > 0 && etcd_mode_has(c, ETCD_MODE_MISSING_CRL))
		log_warnx(
		    "[%s] tls_crl: %s; until that is fixed, every certificate that it applies to is refused",
		    section, buf_text(&reason));
	else if (reason.size > 0)
		e = conf_refuse(c, why, section, "tls_crl", "%s", buf_text(&reason));
	crl_free(crl);
	buf_free(&reason);
	return e;
}

enum err tls_check(const struct conf *c, struct buf *why)
{
	struct tls *peers = NULL, *http = NULL;
	enum err e;

	/* Not with the other rules for options, because a restore takes this one and has no listener. */
	if (c->access_first_admin[0] != '\0' && c->http_tls_clients == CLIENTS_NO)
		return conf_refuse(c, why, "access", "first_admin",
		    "no admin could sign in without [http] tls_clients = ask or require");
	if ((e = tls_make_for_peers(c, &peers, why)) == ERR_OK &&
	    (e = tls_make_for_http(c, &(struct tls_ticket_key){ { 0 } }, &http, why)) == ERR_OK)
		e = check_cluster_files(c, why);
	tls_unref(peers);
	tls_unref(http);
	if (e == ERR_OK && (e = check_crl_file(c, "http", c->http_tls_crl, why)) == ERR_OK)
		e = check_crl_file(c, "peer", c->peer_tls_crl, why);
	return e;
}
