#include "common/tls/tls.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/net/addr.h"
#include "common/tls/secrets.h"

/* Elliptic curves only: a stranger who chose a large finite-field group could make a handshake far more expensive. */
#define GROUPS "X25519:P-256:P-384:P-521"
/* A pre-shared key belongs to one hash function (RFC 8446 §4.2.11). */
#define SUITES_PEERS "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256"
#define SUITES_HTTP SUITES_PEERS ":TLS_AES_256_GCM_SHA384"
/* Forward secrecy and authenticated encryption. */
#define CIPHERS_1_2 "ECDHE+AESGCM:ECDHE+CHACHA20"
/* 112 bits: RSA keys of 2048 bits, and no signatures with SHA-1. */
#define SECURITY_LEVEL_LEAST 2
#define SECURITY_BITS_LEAST 112

struct tls {
	unsigned refs;
	SSL_CTX *ctx;
	struct tls_secrets secrets;
};

/* One section of a configuration, while its files are loaded into a context. */
struct loading {
	const struct conf *conf;
	const char *section;
	SSL_CTX *ctx;
	struct buf *why;
};

static const char *openssl_reason(void)
{
	const char *text = ERR_reason_error_string(ERR_peek_error());

	return text != NULL ? text : "unknown error";
}

/* For calls that fail only without memory, or if this OpenSSL lacks an algorithm. */
static void must_openssl(long result)
{
	if (result != 1)
		fatalx(EX_SOFTWARE, "cannot set up OpenSSL: %s", openssl_reason());
}

/* --- PEM files --- */

static BIO *open_pem(const struct conf_file *f)
{
	BIO *in =
	    BIO_new_mem_buf(f->content.size > 0 ? (const void *)f->content.data : "", (int)f->content.size);

	must_openssl(in != NULL);
	ERR_clear_error();
	return in;
}

/* Without a passphrase, even an empty one, OpenSSL would ask for it on the terminal. */
static char no_passphrase[] = "";

/* Returns NULL if the file has no certificate, or a damaged one. */
static STACK_OF(X509) * parse_certificates(const struct conf_file *f)
{
	STACK_OF(X509) *list = sk_X509_new_null();
	BIO *in = open_pem(f);
	X509 *x;

	while ((x = PEM_read_bio_X509(in, NULL, NULL, no_passphrase)) != NULL)
		must_openssl(sk_X509_push(list, x) > 0);
	if (sk_X509_num(list) <= 0 || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
		sk_X509_pop_free(list, X509_free);
		list = NULL;
	}
	ERR_clear_error();
	BIO_free(in);
	return list;
}

static enum err refuse_pem(const struct loading *l, const char *name, const struct conf_file *f)
{
	return conf_refuse(l->conf, l->why, l->section, name,
	    "%s has no certificate in PEM format, or a damaged one", f->path);
}

static enum err load_certificate(
    const struct loading *l, const struct conf_file *certificate, const struct conf_file *key_file)
{
	BIO *in = open_pem(key_file);
	EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, no_passphrase);
	STACK_OF(X509) *chain = parse_certificates(certificate);
	X509 *own = sk_X509_shift(chain);
	enum err e = ERR_OK;

	if (own == NULL)
		e = refuse_pem(l, "tls_certificate", certificate);
	else if (key == NULL)
		e = conf_refuse(l->conf, l->why, l->section, "tls_key",
		    "%s has no private key in PEM format, or the key needs a passphrase", key_file->path);
	else if (X509_check_private_key(own, key) != 1)
		e = conf_refuse(l->conf, l->why, l->section, "tls_key",
		    "%s is not the key of the first certificate in %s", key_file->path, certificate->path);
	else if (SSL_CTX_use_cert_and_key(l->ctx, own, key, chain, 1) != 1)
		e = conf_refuse(l->conf, l->why, l->section, "tls_certificate", "%s cannot be used: %s",
		    certificate->path, openssl_reason());
	X509_free(own);
	sk_X509_pop_free(chain, X509_free);
	EVP_PKEY_free(key);
	BIO_free(in);
	return e;
}

static enum err load_authorities(const struct loading *l, const char *name, const struct conf_file *f)
{
	STACK_OF(X509) *list = parse_certificates(f);
	X509_STORE *store = SSL_CTX_get_cert_store(l->ctx);

	if (list == NULL)
		return refuse_pem(l, name, f);
	/* An operator may trust an intermediate authority without trusting all else that its root has signed. */
	must_openssl(X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN));
	for (int i = 0; i < sk_X509_num(list); i++) {
		must_openssl(X509_STORE_add_cert(store, sk_X509_value(list, i)));
		must_openssl(SSL_CTX_add_client_CA(l->ctx, sk_X509_value(list, i)));
	}
	sk_X509_pop_free(list, X509_free);
	return ERR_OK;
}

static time_t unix_time_of(const ASN1_TIME *t)
{
	struct tm tm;

	return ASN1_TIME_to_tm(t, &tm) == 1 ? timegm(&tm) : 0;
}

struct tls_validity tls_validity(const struct conf_file *f)
{
	STACK_OF(X509) *list = f->content.size > 0 ? parse_certificates(f) : NULL;
	struct tls_validity v = { 0 };

	for (int i = 0; i < sk_X509_num(list); i++) {
		time_t from = unix_time_of(X509_get0_notBefore(sk_X509_value(list, i)));
		time_t until = unix_time_of(X509_get0_notAfter(sk_X509_value(list, i)));

		if (from > v.from)
			v.from = from;
		if (i == 0 || until < v.until)
			v.until = until;
	}
	sk_X509_pop_free(list, X509_free);
	return v;
}

static bool has_issued_any(X509 *authority, STACK_OF(X509) * chain)
{
	for (int i = 0; i < sk_X509_num(chain); i++)
		if (X509_check_issued(authority, sk_X509_value(chain, i)) == X509_V_OK)
			return true;
	return false;
}

bool tls_authorities_suffice(const struct conf_file *f, const struct conf_file *own, struct buf *why)
{
	STACK_OF(X509) *list = f->content.size > 0 ? parse_certificates(f) : NULL;
	STACK_OF(X509) *chain = list != NULL && own != NULL ? parse_certificates(own) : NULL;
	bool strong = list == NULL, needed = false;

	for (int i = 0; i < sk_X509_num(list); i++) {
		EVP_PKEY *key = X509_get0_pubkey(sk_X509_value(list, i));

		if (key == NULL || EVP_PKEY_get_security_bits(key) >= SECURITY_BITS_LEAST) {
			strong = true;
			continue;
		}
		needed |= has_issued_any(sk_X509_value(list, i), chain);
		buf_printf(why,
		    "%sauthority %d has a key of %d bits, which is too weak: all that it signs is refused",
		    why->size > 0 ? "; " : "", i + 1, EVP_PKEY_get_bits(key));
	}
	sk_X509_pop_free(list, X509_free);
	sk_X509_pop_free(chain, X509_free);
	return strong && !needed;
}

/* --- what all ports have in common --- */

static struct tls *new_tls(int version_least, const char *suites)
{
	struct tls *t = xcalloc(1, sizeof(*t));

	t->refs = 1;
	must_openssl((t->ctx = SSL_CTX_new(TLS_method())) != NULL);
	must_openssl(SSL_CTX_set_min_proto_version(t->ctx, version_least));
	must_openssl(SSL_CTX_set_ciphersuites(t->ctx, suites));
	must_openssl(SSL_CTX_set_cipher_list(t->ctx, CIPHERS_1_2));
	must_openssl(SSL_CTX_set1_groups_list(t->ctx, GROUPS));
	if (SSL_CTX_get_security_level(t->ctx) < SECURITY_LEVEL_LEAST)
		SSL_CTX_set_security_level(t->ctx, SECURITY_LEVEL_LEAST);
	SSL_CTX_set_options(t->ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
					SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
	/* The system's openssl.cnf must not allow a pre-shared key without forward secrecy, or add authorities. */
	SSL_CTX_clear_options(t->ctx, SSL_OP_ALLOW_NO_DHE_KEX);
	must_openssl(SSL_CTX_set0_verify_cert_store(t->ctx, NULL));
	SSL_CTX_set_mode(t->ctx, SSL_MODE_NO_AUTO_CHAIN);
	SSL_CTX_set_session_cache_mode(t->ctx, SSL_SESS_CACHE_OFF);
	return t;
}

/* A resumed session would skip the check of the certificate, which may have expired since. */
static void verify_every_connection(SSL_CTX *ctx, bool required)
{
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | (required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0), NULL);
	SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET);
	must_openssl(SSL_CTX_set_num_tickets(ctx, 0));
}

static enum err finish_tls(struct tls *t, enum err e, struct tls **out)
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
	SSL_CTX_free(t->ctx);
	explicit_bzero(t, sizeof(*t));
	free(t);
}

struct ssl_st *tls_connection(struct tls *t)
{
	SSL *ssl = SSL_new(t->ctx);

	must_openssl(ssl != NULL);
	return ssl;
}

/* --- between nodes --- */

/* A name that begins with a dot stands for all names in that domain. */
static bool has_alternative_name(struct x509_st *certificate, struct bytes name)
{
	const unsigned flags = X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
	char *text = bytes_dup_text(name);
	bool named = name.size > 0 && (X509_check_host(certificate, text, name.size, flags, NULL) == 1 ||
					  X509_check_ip_asc(certificate, text, 0) == 1);

	free(text);
	return named;
}

bool tls_names_any(struct x509_st *certificate, const char *names)
{
	struct bytes list = bytes_text(names), name;

	while (addr_next(&list, &name)) {
		if (bytes_begins(name, bytes_text("*.")))
			name = bytes_of(name.data + 1, name.size - 1);
		if (bytes_equal(name, bytes_text("*")) || has_alternative_name(certificate, name))
			return true;
	}
	return false;
}

bool tls_names_node(struct x509_st *certificate, struct bytes id, struct bytes peer)
{
	struct addr a;

	return has_alternative_name(certificate, id) ||
	       (addr_parse(peer, &a) && has_alternative_name(certificate, bytes_text(a.host)));
}

bool tls_names_some_host(struct x509_st *certificate)
{
	int found;
	GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, &found, NULL);
	/* An extension that is there but unreadable must not pass for none. */
	bool named = names == NULL && found != -1;

	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		int type = sk_GENERAL_NAME_value(names, i)->type;

		named |= type == GEN_DNS || type == GEN_IPADD;
	}
	GENERAL_NAMES_free(names);
	return named;
}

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

	must_openssl(check != NULL && SSL_CTX_get0_chain_certs(l->ctx, &chain) == 1);
	must_openssl(X509_STORE_CTX_init(
	    check, SSL_CTX_get_cert_store(l->ctx), SSL_CTX_get0_certificate(l->ctx), chain));
	must_openssl(X509_STORE_CTX_set_purpose(check, purpose));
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

	if ((e = load_certificate(l, &c->peer_tls_certificate, &c->peer_tls_key)) != ERR_OK ||
	    (e = load_authorities(l, "tls_ca", &c->peer_tls_ca)) != ERR_OK ||
	    (e = check_own_certificate(l, X509_PURPOSE_SSL_SERVER)) != ERR_OK ||
	    (e = check_own_name(l)) != ERR_OK)
		return e;
	return check_own_certificate(l, X509_PURPOSE_SSL_CLIENT);
}

static enum err make_for_peers(const struct conf *c, struct tls **out, struct buf *why)
{
	bool shares_secret = c->peer_secret_file.path[0] != '\0';
	struct tls *t;

	*out = NULL;
	if (!shares_secret && c->peer_tls_certificate.path[0] == '\0')
		return ERR_OK;
	t = new_tls(TLS1_3_VERSION, SUITES_PEERS);
	/* With a secret too: a server may ignore the secret and show a certificate. No authority is trusted then, so the
	 * dialer refuses it. */
	verify_every_connection(t->ctx, true);
	if (!shares_secret)
		return finish_tls(
		    t, load_peer_certificates(&(struct loading){ c, "peer", t->ctx, why }), out);
	tls_secrets_use(&t->secrets, t->ctx);
	return finish_tls(t, tls_secrets_parse(c, &t->secrets, why), out);
}

struct tls *tls_for_peers(const struct conf *c)
{
	struct buf why = { 0 };
	struct tls *t;

	if (make_for_peers(c, &t, &why) != ERR_OK)
		fatalx(EX_CONFIG, "%s", buf_text(&why));
	return t;
}

/* --- HTTP --- */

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
	must_openssl(kept.size > 0 ? SSL_CTX_set_cipher_list(ctx, buf_text(&kept))
				   : SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION));
	buf_free(&kept);
}

static enum err make_for_http(
    const struct conf *c, const struct tls_ticket_key *key, struct tls **out, struct buf *why)
{
	struct loading l = { c, "http", NULL, why };
	struct tls *t;
	enum err e;

	*out = NULL;
	if (c->http_tls_certificate.path[0] == '\0')
		return ERR_OK;
	t = new_tls(c->http_tls_min == PROTOCOL_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION, SUITES_HTTP);
	l.ctx = t->ctx;
	if (c->http_tls_ciphers[0] != '\0')
		restrict_ciphers(t->ctx, c->http_tls_ciphers);
	/* Otherwise each idle connection would keep two buffers of 16 KiB. */
	SSL_CTX_set_mode(t->ctx, SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_options(t->ctx, SSL_OP_CLEANSE_PLAINTEXT); /* requests carry tokens */
	SSL_CTX_set_alpn_select_cb(
	    t->ctx, select_protocol, (void *)(c->http_tls_prefer_http1 ? http1_first : http2_first));
	e = load_certificate(&l, &c->http_tls_certificate, &c->http_tls_key);
	if (c->http_tls_clients == CLIENTS_NO) {
		must_openssl(SSL_CTX_set_tlsext_ticket_keys(
		    t->ctx, (void *)(uintptr_t)key->bytes, sizeof(key->bytes)));
		must_openssl(SSL_CTX_set_num_tickets(t->ctx, 1));
	} else if (e == ERR_OK) {
		verify_every_connection(t->ctx, c->http_tls_clients == CLIENTS_REQUIRE);
		e = load_authorities(&l, "tls_client_ca", &c->http_tls_client_ca);
	}
	return finish_tls(t, e, out);
}

struct tls *tls_for_http(const struct conf *c, const struct tls_ticket_key *key)
{
	struct buf why = { 0 };
	struct tls *t;

	if (make_for_http(c, key, &t, &why) != ERR_OK)
		fatalx(EX_CONFIG, "%s", buf_text(&why));
	return t;
}

/* --- checks and errors --- */

static enum err check_cluster_files(const struct conf *c, struct buf *why)
{
	bool trusts = c->cluster_tls_ca.path[0] != '\0', shows = c->cluster_tls_certificate.path[0] != '\0';
	struct loading l = { c, "cluster", NULL, why };
	enum err e = ERR_OK;
	struct tls *t;

	if (!trusts && !shows)
		return ERR_OK;
	t = new_tls(TLS1_2_VERSION, SUITES_HTTP);
	l.ctx = t->ctx;
	if (trusts)
		e = load_authorities(&l, "tls_ca", &c->cluster_tls_ca);
	if (shows && e == ERR_OK)
		e = load_certificate(&l, &c->cluster_tls_certificate, &c->cluster_tls_key);
	tls_unref(t);
	return e;
}

enum err tls_check(const struct conf *c, struct buf *why)
{
	struct tls *peers = NULL, *http = NULL;
	enum err e;

	if ((e = make_for_peers(c, &peers, why)) == ERR_OK &&
	    (e = make_for_http(c, &(struct tls_ticket_key){ { 0 } }, &http, why)) == ERR_OK)
		e = check_cluster_files(c, why);
	tls_unref(peers);
	tls_unref(http);
	return e;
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
		return "the other side shows a certificate, and this node uses [peer] secret_file";
	}
	return NULL;
}

void tls_explain(const struct tls *t, const struct ssl_st *ssl, char *out)
{
	int reason = ERR_GET_REASON(ERR_peek_error());
	long verdict = SSL_get_verify_result(ssl);

	if (t->secrets.count > 0 && explain_with_secret(reason) != NULL)
		snprintf(out, TLS_REASON_BYTES, "%s", explain_with_secret(reason));
	else if (verdict != X509_V_OK && !SSL_session_reused(ssl))
		snprintf(out, TLS_REASON_BYTES, "the certificate of the other side is refused: %s",
		    X509_verify_cert_error_string(verdict));
	else if (reason == SSL_R_WRONG_VERSION_NUMBER)
		snprintf(out, TLS_REASON_BYTES, "the other side does not speak TLS");
	else if (reason >= SSL_AD_REASON_OFFSET && reason <= SSL_AD_REASON_OFFSET + UINT8_MAX)
		snprintf(out, TLS_REASON_BYTES, "the other side refuses this node: %s", openssl_reason());
	else
		snprintf(out, TLS_REASON_BYTES, "TLS failed: %s", openssl_reason());
}
