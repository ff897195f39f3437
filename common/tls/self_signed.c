#include <arpa/inet.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/net/addr.h"
#include "common/tls/context.h"

/* Makes the certificate of a port that was given none. */

#define SERIAL_BITS 127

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

void tls_make_self_signed(const char *endpoints, unsigned days, struct buf *certificate, struct buf *key)
{
	EVP_PKEY *pair = EVP_EC_gen("P-256");
	BIO *out = BIO_new(BIO_s_secmem());
	BIGNUM *serial = BN_new();
	X509 *x = X509_new();

	tls_must(pair != NULL && out != NULL && serial != NULL && x != NULL);
	tls_must(X509_set_version(x, X509_VERSION_3));
	tls_must(BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY));
	tls_must(BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(x)) != NULL);
	tls_must(X509_NAME_add_entry_by_txt(
	    X509_get_subject_name(x), "O", MBSTRING_ASC, (const uint8_t *)"etcd", -1, -1, 0));
	tls_must(X509_set_issuer_name(x, X509_get_subject_name(x)));
	tls_must(X509_gmtime_adj(X509_getm_notBefore(x), 0) != NULL);
	tls_must(X509_time_adj_ex(X509_getm_notAfter(x), (int)days, 0, NULL) != NULL);
	tls_must(X509_set_pubkey(x, pair));
	add_extension(x, NID_basic_constraints, "critical,CA:FALSE");
	add_extension(x, NID_key_usage, "critical,digitalSignature");
	add_extension(x, NID_ext_key_usage, "serverAuth,clientAuth");
	add_listed_hosts(x, endpoints);
	tls_must(X509_sign(x, pair, EVP_sha256()) > 0);
	tls_must(PEM_write_bio_X509(out, x));
	move_pem_text(out, certificate);
	tls_must(PEM_write_bio_PrivateKey(out, pair, NULL, NULL, 0, NULL, NULL));
	move_pem_text(out, key);
	X509_free(x);
	BN_free(serial);
	BIO_free(out);
	EVP_PKEY_free(pair);
}
