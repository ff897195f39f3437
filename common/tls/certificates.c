#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/tls/context.h"

/* Certificates, keys and authorities in PEM files. */

#define SECURITY_BITS_LEAST 112

static BIO *open_pem_text(struct bytes text)
{
	BIO *in = BIO_new_mem_buf(text.size > 0 ? (const void *)text.data : "", (int)text.size);

	tls_must(in != NULL);
	ERR_clear_error();
	return in;
}

/* Without a passphrase, even an empty one, OpenSSL would ask for it on the terminal. */
static char no_passphrase[] = "";

EVP_PKEY *tls_parse_key(struct bytes text)
{
	BIO *in = open_pem_text(text);
	EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, no_passphrase);

	BIO_free(in);
	return key;
}

X509 *tls_parse_first_certificate(struct bytes text)
{
	BIO *in = open_pem_text(text);
	X509 *x = PEM_read_bio_X509(in, NULL, NULL, no_passphrase);

	BIO_free(in);
	return x;
}

STACK_OF(X509) * tls_parse_certificates(const struct conf_file *f)
{
	return tls_parse_certificate_text(buf_bytes(&f->content));
}

STACK_OF(X509) * tls_parse_certificate_text(struct bytes text)
{
	STACK_OF(X509) *list = sk_X509_new_null();
	BIO *in = open_pem_text(text);
	X509 *x;

	while ((x = PEM_read_bio_X509(in, NULL, NULL, no_passphrase)) != NULL)
		tls_must(sk_X509_push(list, x) > 0);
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
	    "%s has no certificate in PEM format, or a corrupt one", f->path);
}

enum err tls_load_certificate(
    const struct loading *l, const struct conf_file *certificate, const struct conf_file *key_file)
{
	const bool is_for_dialing = certificate == &l->conf->peer_tls_client_certificate;
	const char *name = is_for_dialing ? "tls_client_certificate" : "tls_certificate";
	const char *key_name = is_for_dialing ? "tls_client_key" : "tls_key";
	EVP_PKEY *key = tls_parse_key(buf_bytes(&key_file->content));
	STACK_OF(X509) *chain = tls_parse_certificates(certificate);
	X509 *own = sk_X509_shift(chain);
	enum err e = ERR_OK;

	if (own == NULL)
		e = refuse_pem(l, name, certificate);
	else if (key == NULL)
		e = conf_refuse(l->conf, l->why, l->section, key_name,
		    "%s has no private key in PEM format, or the key needs a passphrase", key_file->path);
	else if (X509_check_private_key(own, key) != 1)
		e = conf_refuse(l->conf, l->why, l->section, key_name,
		    "%s is not the key of the first certificate in %s", key_file->path, certificate->path);
	else if (SSL_CTX_use_cert_and_key(l->ctx, own, key, chain, 1) != 1)
		e = conf_refuse(l->conf, l->why, l->section, name, "%s cannot be used: %s", certificate->path,
		    tls_reason());
	X509_free(own);
	sk_X509_pop_free(chain, X509_free);
	EVP_PKEY_free(key);
	return e;
}

enum err tls_load_authorities(const struct loading *l, const char *name, const struct conf_file *f)
{
	STACK_OF(X509) *list = tls_parse_certificates(f);
	X509_STORE *store = SSL_CTX_get_cert_store(l->ctx);

	if (list == NULL)
		return refuse_pem(l, name, f);
	/* An operator may trust an intermediate authority without trusting all else that its root has signed. */
	tls_must(X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN));
	for (int i = 0; i < sk_X509_num(list); i++) {
		tls_must(X509_STORE_add_cert(store, sk_X509_value(list, i)));
		tls_must(SSL_CTX_add_client_CA(l->ctx, sk_X509_value(list, i)));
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
	STACK_OF(X509) *list = f->content.size > 0 ? tls_parse_certificates(f) : NULL;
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
	STACK_OF(X509) *list = f->content.size > 0 ? tls_parse_certificates(f) : NULL;
	STACK_OF(X509) *chain = list != NULL && own != NULL ? tls_parse_certificates(own) : NULL;
	bool strong = list == NULL, needed = false;

	for (int i = 0; i < sk_X509_num(list); i++) {
		EVP_PKEY *key = X509_get0_pubkey(sk_X509_value(list, i));

		if (key == NULL || EVP_PKEY_get_security_bits(key) >= SECURITY_BITS_LEAST) {
			strong = true;
			continue;
		}
		needed |= has_issued_any(sk_X509_value(list, i), chain);
		buf_printf(why,
		    "%sCA %d has a key of %d bits, which is too weak: every certificate it signs is refused",
		    why->size > 0 ? "; " : "", i + 1, EVP_PKEY_get_bits(key));
	}
	sk_X509_pop_free(list, X509_free);
	sk_X509_pop_free(chain, X509_free);
	return strong && !needed;
}

/* The common name counts only if there are no alternative names. A final dot of the host does not count. */
bool tls_covers_host(const struct conf_file *f, const struct addr *a)
{
	STACK_OF(X509) *list = tls_parse_certificates(f);
	X509 *x = sk_X509_value(list, 0);
	const size_t size = strlen(a->host);
	bool covers = false;

	if (x != NULL && size > 0) {
		const bool has_names = tls_names_some_host(x);
		const unsigned flags = X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS |
				       (has_names ? X509_CHECK_FLAG_NEVER_CHECK_SUBJECT : 0);

		covers =
		    has_names && !addr_has_name(a)
			? X509_check_ip_asc(x, a->host, 0) == 1
			: X509_check_host(x, a->host, size - (a->host[size - 1] == '.'), flags, NULL) == 1 ||
			      X509_check_host(x, a->host, size, flags, NULL) == 1;
	}
	sk_X509_pop_free(list, X509_free);
	return covers;
}
