#define _GNU_SOURCE /* memmem */
#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/net/addr.h"
#include "common/tls/context.h"

/* Makes the certificate of a port that was given none. */

#define SERIAL_BITS 127
#define KEY_LABEL "PRIVATE KEY-----"

static void add_extension(X509 *x, int nid, const char *value)
{
	X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, nid, value);

	tls_must(extension != NULL && X509_add_ext(x, extension, -1) == 1);
	X509_EXTENSION_free(extension);
}

static void add_listed_hosts(X509 *x, const char *endpoints)
{
	struct buf names = { 0 };
	struct in6_addr ip;
	struct endpoint e;

	buf_append_text(&names, "DNS:localhost");
	for (struct bytes rest = bytes_text(endpoints), one; addr_next(&rest, &one);) {
		if (!endpoint_parse(one, &e) || e.addr.host[0] == '\0')
			continue;
		if (inet_pton(AF_INET, e.addr.host, &ip) == 1 || inet_pton(AF_INET6, e.addr.host, &ip) == 1)
			buf_printf(&names, ",IP:%s", e.addr.host);
		else if (strchr(e.addr.host, ':') == NULL)
			buf_printf(&names, ",DNS:%s", e.addr.host);
	}
	add_extension(x, NID_subject_alt_name, buf_text(&names));
	buf_free(&names);
}

static void move_pem_text(BIO *from, struct buf *to)
{
	char *text;
	const long size = BIO_get_mem_data(from, &text);

	buf_clear(to);
	buf_append(to, bytes_of(text, (size_t)size));
	tls_must(BIO_reset(from));
}

/* The subject and the issuer, as in etcd. */
static X509_NAME *new_self_signed_name(void)
{
	X509_NAME *name = X509_NAME_new();

	tls_must(name != NULL &&
		 X509_NAME_add_entry_by_txt(name, "O", MBSTRING_ASC, (const uint8_t *)"etcd", -1, -1, 0));
	return name;
}

bool tls_is_self_made(const struct conf_file *f)
{
	BIO *in = tls_open_pem(buf_bytes(&f->content));
	char no_passphrase[] = "";
	X509 *x = PEM_read_bio_X509(in, NULL, NULL, no_passphrase);
	X509_NAME *name = new_self_signed_name();
	const bool is_made = x != NULL && X509_NAME_cmp(X509_get_subject_name(x), name) == 0 &&
			     X509_NAME_cmp(X509_get_issuer_name(x), name) == 0 &&
			     memmem(f->content.data, f->content.size, KEY_LABEL, strlen(KEY_LABEL)) == NULL;

	X509_NAME_free(name);
	X509_free(x);
	BIO_free(in);
	ERR_clear_error();
	return is_made;
}

void tls_make_key(struct buf *key)
{
	EVP_PKEY *pair = EVP_EC_gen("P-256");
	BIO *out = BIO_new(BIO_s_secmem());

	tls_must(
	    pair != NULL && out != NULL && PEM_write_bio_PrivateKey(out, pair, NULL, NULL, 0, NULL, NULL));
	move_pem_text(out, key);
	BIO_free(out);
	EVP_PKEY_free(pair);
}

static X509 *new_unsigned_certificate(const char *endpoints, unsigned days)
{
	X509_NAME *name = new_self_signed_name();
	BIGNUM *serial = BN_new();
	X509 *x = X509_new();

	tls_must(serial != NULL && x != NULL);
	tls_must(X509_set_version(x, X509_VERSION_3));
	tls_must(BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY));
	tls_must(BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(x)) != NULL);
	tls_must(X509_set_subject_name(x, name) && X509_set_issuer_name(x, name));
	tls_must(X509_gmtime_adj(X509_getm_notBefore(x), 0) != NULL);
	tls_must(X509_time_adj_ex(X509_getm_notAfter(x), (int)days, 0, NULL) != NULL);
	add_extension(x, NID_basic_constraints, "critical,CA:FALSE");
	add_extension(x, NID_key_usage, "critical,digitalSignature");
	add_extension(x, NID_ext_key_usage, "serverAuth,clientAuth");
	add_listed_hosts(x, endpoints);
	BN_free(serial);
	X509_NAME_free(name);
	return x;
}

bool tls_make_self_signed(const char *endpoints, unsigned days, struct bytes key, struct buf *certificate)
{
	BIO *in = tls_open_pem(key), *out = BIO_new(BIO_s_mem());
	char no_passphrase[] = "";
	EVP_PKEY *pair = PEM_read_bio_PrivateKey(in, NULL, NULL, no_passphrase);
	X509 *x = new_unsigned_certificate(endpoints, days);
	/* Without a digest, OpenSSL chooses one that fits the key. */
	const bool is_signed = pair != NULL && X509_set_pubkey(x, pair) && X509_sign(x, pair, NULL) > 0;

	if (is_signed) {
		tls_must(PEM_write_bio_X509(out, x));
		move_pem_text(out, certificate);
	}
	X509_free(x);
	EVP_PKEY_free(pair);
	BIO_free(in);
	BIO_free(out);
	ERR_clear_error();
	return is_signed;
}
