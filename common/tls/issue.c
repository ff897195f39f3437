#include "common/tls/issue.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "common/tls/context.h"

#define SERIAL_BITS 127

static const struct {
	const char *constraints, *usage, *extended_usage;
} purposes[] = {
	[PURPOSE_CA] = { "critical,CA:TRUE,pathlen:0", "critical,keyCertSign,cRLSign", NULL },
	[PURPOSE_NODE] = { "critical,CA:FALSE", "critical,digitalSignature", "serverAuth,clientAuth" },
	[PURPOSE_CLIENT] = { "critical,CA:FALSE", "critical,digitalSignature", "clientAuth" },
};

/* Frees `from`. */
static void move_pem_text(BIO *from, struct buf *to)
{
	char *text;
	const long size = BIO_get_mem_data(from, &text);

	buf_clear(to);
	buf_append(to, bytes_of(text, (size_t)size));
	BIO_free(from);
}

void tls_make_key(struct buf *key)
{
	EVP_PKEY *pair = EVP_EC_gen("P-256");
	BIO *out = BIO_new(BIO_s_secmem());

	tls_must(
	    pair != NULL && out != NULL && PEM_write_bio_PrivateKey(out, pair, NULL, NULL, 0, NULL, NULL));
	move_pem_text(out, key);
	EVP_PKEY_free(pair);
}

/* Adds nothing without a value. */
static void add_extension(X509 *x, X509 *issuer, int nid, const char *value)
{
	X509_EXTENSION *extension;
	X509V3_CTX context = { 0 };

	if (value == NULL)
		return;
	X509V3_set_ctx(&context, issuer, x, NULL, NULL, 0);
	extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
	tls_must(extension != NULL && X509_add_ext(x, extension, -1) == 1);
	X509_EXTENSION_free(extension);
}

/* The URIs come first, because a node takes a client for the principal of its first known name. */
static void add_alternative_names(X509 *x, const struct tls_order *o)
{
	struct buf names = { 0 };
	struct in6_addr ip;

	for (struct bytes rest = bytes_text(o->uris != NULL ? o->uris : ""), one; addr_next(&rest, &one);)
		buf_printf(&names, ",URI:%.*s", (int)one.size, (const char *)one.data);
	for (struct bytes rest = bytes_text(o->hosts != NULL ? o->hosts : ""), one; addr_next(&rest, &one);) {
		char *host = bytes_dup_text(one);

		if (inet_pton(AF_INET, host, &ip) == 1 || inet_pton(AF_INET6, host, &ip) == 1)
			buf_printf(&names, ",IP:%s", host);
		else if (strchr(host, ':') == NULL)
			buf_printf(&names, ",DNS:%s", host);
		free(host);
	}
	add_extension(x, NULL, NID_subject_alt_name, names.size > 0 ? buf_text(&names) + 1 : NULL);
	buf_free(&names);
}

X509_NAME *tls_new_subject(const char *organization, const char *common_name)
{
	X509_NAME *name = X509_NAME_new();

	tls_must(name != NULL && X509_NAME_add_entry_by_txt(
				     name, "O", MBSTRING_ASC, (const uint8_t *)organization, -1, -1, 0));
	tls_must(common_name == NULL || X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC,
					    (const uint8_t *)common_name, -1, -1, 0));
	return name;
}

/* `issuer` may be `x` itself. */
static void fill_certificate(X509 *x, X509 *issuer, const struct tls_order *o)
{
	X509_NAME *subject = tls_new_subject(o->organization, o->common_name);
	BIGNUM *serial = BN_new();

	tls_must(serial != NULL && X509_set_version(x, X509_VERSION_3));
	tls_must(BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY));
	tls_must(BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(x)) != NULL);
	tls_must(X509_set_subject_name(x, subject) && X509_set_issuer_name(x, X509_get_subject_name(issuer)));
	tls_must(ASN1_TIME_set(X509_getm_notBefore(x), o->from) != NULL);
	tls_must(ASN1_TIME_set(X509_getm_notAfter(x), o->until) != NULL);
	add_extension(x, issuer, NID_basic_constraints, purposes[o->purpose].constraints);
	add_extension(x, issuer, NID_key_usage, purposes[o->purpose].usage);
	add_extension(x, issuer, NID_ext_key_usage, purposes[o->purpose].extended_usage);
	/* Strict verifiers demand both identifiers, as Python does from 3.13 on. */
	add_extension(x, issuer, NID_subject_key_identifier, "hash");
	add_extension(x, issuer, NID_authority_key_identifier, issuer != x ? "keyid,issuer" : NULL);
	add_alternative_names(x, o);
	BN_free(serial);
	X509_NAME_free(subject);
}

bool tls_issue(const struct tls_order *o, struct buf *certificate)
{
	const bool signs_itself = o->issuer.size == 0;
	EVP_PKEY *key = tls_parse_key(o->key);
	EVP_PKEY *signing_key = tls_parse_key(signs_itself ? o->key : o->issuer_key);
	X509 *issuer = tls_parse_first_certificate(o->issuer);
	X509 *x = X509_new();
	bool is_signed = x != NULL && key != NULL && X509_set_pubkey(x, key) &&
			 (signs_itself || tls_is_key_of(o->issuer_key, o->issuer));

	if (is_signed) {
		fill_certificate(x, signs_itself ? x : issuer, o);
		/* Without a digest, OpenSSL chooses one that fits the key. */
		is_signed = X509_sign(x, signing_key, NULL) > 0;
	}
	if (is_signed) {
		BIO *out = BIO_new(BIO_s_mem());

		tls_must(out != NULL && PEM_write_bio_X509(out, x));
		move_pem_text(out, certificate);
	}
	X509_free(x);
	X509_free(issuer);
	EVP_PKEY_free(signing_key);
	EVP_PKEY_free(key);
	ERR_clear_error();
	return is_signed;
}

bool tls_is_signed_by(struct bytes certificate, struct bytes authorities)
{
	STACK_OF(X509) *list = tls_parse_certificate_text(authorities);
	X509 *x = tls_parse_first_certificate(certificate);
	bool is_signed = false;

	for (int i = 0; x != NULL && i < sk_X509_num(list); i++)
		is_signed |= X509_verify(x, X509_get0_pubkey(sk_X509_value(list, i))) == 1;
	X509_free(x);
	sk_X509_pop_free(list, X509_free);
	ERR_clear_error();
	return is_signed;
}

bool tls_is_key_of(struct bytes key, struct bytes certificate)
{
	EVP_PKEY *pair = tls_parse_key(key);
	X509 *x = tls_parse_first_certificate(certificate);
	const bool fits = pair != NULL && x != NULL && X509_check_private_key(x, pair) == 1;

	X509_free(x);
	EVP_PKEY_free(pair);
	ERR_clear_error();
	return fits;
}

static bool fits_in_uri_list(struct bytes uri)
{
	for (size_t i = 0; i < uri.size; i++)
		if (!isgraph(uri.data[i]) || uri.data[i] == ',')
			return false;
	return uri.size > 0;
}

void tls_put_uris(struct bytes certificate, struct buf *to)
{
	X509 *x = tls_parse_first_certificate(certificate);
	GENERAL_NAMES *names = x != NULL ? X509_get_ext_d2i(x, NID_subject_alt_name, NULL, NULL) : NULL;
	const size_t start = to->size;

	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
		struct bytes uri;

		if (name->type != GEN_URI)
			continue;
		uri = bytes_of(ASN1_STRING_get0_data(name->d.ia5), (size_t)ASN1_STRING_length(name->d.ia5));
		if (fits_in_uri_list(uri)) {
			buf_append_text(to, to->size > start ? "," : "");
			buf_append(to, uri);
		}
	}
	GENERAL_NAMES_free(names);
	X509_free(x);
	ERR_clear_error();
}
