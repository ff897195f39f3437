#include <string.h>
#include <sysexits.h>

#include "common/net/addr.h"
#include "common/tls/context.h"

/* The settings of the ports for clients. */

/* The protocols for ALPN, each behind its length. The first one that the client offers is chosen. */
static const char http2_first[] = "\x02h2\x08http/1.1\x08http/1.0",
		  http1_first[] = "\x08http/1.1\x02h2\x08http/1.0";

/* `arg` is one of those lists. RFC 7301 §3.2: a client that offers only other protocols is refused. */
static int select_protocol(
    SSL *ssl, const uint8_t **out, uint8_t *out_size, const uint8_t *offered, unsigned size, void *arg)
{
	uint8_t *chosen;

	(void)ssl;
	if (SSL_select_next_proto(&chosen, out_size, arg, (unsigned)strlen(arg), offered, size) !=
	    OPENSSL_NPN_NEGOTIATED)
		return SSL_TLSEXT_ERR_ALERT_FATAL;
	*out = chosen;
	return SSL_TLSEXT_ERR_OK;
}

/* Go also knows two suites without the hash at the end of their names. */
static bool is_suite_listed(const SSL_CIPHER *suite, const char *names)
{
	const char *standard = SSL_CIPHER_standard_name(suite);
	struct bytes list = bytes_text(names), name;

	while (addr_next(&list, &name))
		if (bytes_begins(bytes_text(standard), name) &&
		    (standard[name.size] == '\0' || strcmp(standard + name.size, "_SHA256") == 0))
			return true;
	return false;
}

static void restrict_ciphers(SSL_CTX *ctx, const char *names)
{
	STACK_OF(SSL_CIPHER) *all = SSL_CTX_get_ciphers(ctx);
	struct buf kept = { 0 };

	for (int i = 0; i < sk_SSL_CIPHER_num(all); i++) {
		const SSL_CIPHER *suite = sk_SSL_CIPHER_value(all, i);

		if (SSL_CIPHER_get_kx_nid(suite) != NID_kx_any && is_suite_listed(suite, names))
			buf_printf(&kept, "%s:", SSL_CIPHER_get_name(suite));
	}
	tls_must(kept.size > 0 ? SSL_CTX_set_cipher_list(ctx, buf_text(&kept))
			       : SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION));
	buf_free(&kept);
}

static enum err leave_out_tls_1_3(const struct loading *l)
{
	if (SSL_CTX_get_min_proto_version(l->ctx) == TLS1_3_VERSION)
		return conf_refuse(l->conf, l->why, "http", "tls_max",
		    l->conf->http_tls_min == PROTOCOL_1_3 ? "it must not be below [http] tls_min"
							  : "TLS 1.2 needs a suite with ECDHE, and with GCM "
							    "or CHACHA20, in [http] tls_ciphers");
	tls_must(SSL_CTX_set_max_proto_version(l->ctx, TLS1_2_VERSION));
	return ERR_OK;
}

enum err tls_make_for_http(
    const struct conf *c, const struct tls_ticket_key *key, struct tls **out, struct buf *why)
{
	struct loading l = { c, "http", NULL, why };
	struct tls *t;
	enum err e;

	*out = NULL;
	if (c->http_tls_certificate.path[0] == '\0')
		return ERR_OK;
	t = tls_new(c->http_tls_min == PROTOCOL_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION, SUITES_HTTP);
	l.ctx = t->ctx;
	if (c->http_tls_ciphers[0] != '\0')
		restrict_ciphers(t->ctx, c->http_tls_ciphers);
	/* Otherwise each idle connection would keep two buffers of 16 KiB. */
	SSL_CTX_set_mode(t->ctx, SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_options(t->ctx, SSL_OP_CLEANSE_PLAINTEXT); /* requests carry tokens */
	SSL_CTX_set_alpn_select_cb(
	    t->ctx, select_protocol, (void *)(c->http_tls_prefer_http1 ? http1_first : http2_first));
	e = tls_load_certificate(&l, &c->http_tls_certificate, &c->http_tls_key);
	if (c->http_tls_clients == CLIENTS_NO) {
		tls_must(SSL_CTX_set_tlsext_ticket_keys(
		    t->ctx, (void *)(uintptr_t)key->bytes, sizeof(key->bytes)));
		tls_must(SSL_CTX_set_num_tickets(t->ctx, 1));
	} else if (e == ERR_OK) {
		tls_verify_every_connection(t->ctx, c->http_tls_clients == CLIENTS_REQUIRE);
		tls_policy_use(&t->policy, t->ctx, c, c->http_tls_crl, c->http_tls_allowed_cn,
		    c->http_tls_allowed_hostname);
		e = tls_load_authorities(&l, "tls_client_ca", &c->http_tls_client_ca);
	}
	if (e == ERR_OK && c->http_tls_max == PROTOCOL_1_2)
		e = leave_out_tls_1_3(&l);
	return tls_finish(t, e, out);
}

struct tls *tls_for_http(const struct conf *c, const struct tls_ticket_key *key)
{
	struct buf why = { 0 };
	struct tls *t;

	if (tls_make_for_http(c, key, &t, &why) != ERR_OK)
		fatalx(EX_CONFIG, "%s", buf_text(&why));
	return t;
}
