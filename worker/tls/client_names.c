#include "worker/tls/client_names.h"

#include <openssl/x509v3.h>
#include <string.h>

#include "common/wire.h"
#include "worker/tls/tls_stream.h"

static void put_client_name(const ASN1_STRING *name, size_t zeros, size_t room, struct buf *to)
{
	unsigned char *text = NULL;
	int size = ASN1_STRING_to_UTF8(&text, name);

	if (size > 0 && memchr(text, '\0', (size_t)size) == NULL &&
	    to->size + sizeof(uint32_t) + zeros + (size_t)size <= room) {
		wire_put_u32(to, (uint32_t)(zeros + (size_t)size));
		buf_extend(to, zeros);
		buf_append(to, bytes_of(text, (size_t)size));
	}
	OPENSSL_free(text);
}

static void put_alternative_names(const X509 *certificate, size_t room, struct buf *to)
{
	GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);

	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);

		if (name->type == GEN_DNS || name->type == GEN_URI || name->type == GEN_EMAIL)
			put_client_name(name->d.ia5, 0, room, to);
	}
	GENERAL_NAMES_free(names);
}

/* etcd knows a user only by the last common name. That comes once more, behind a zero, which no other name can have. */
static void put_common_names(const X509_NAME *subject, struct buf *to)
{
	struct buf user = { 0 };

	for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;) {
		buf_clear(&user);
		put_client_name(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i)), 1,
		    CLIENT_NAMES_BYTES_MAX, &user);
	}
	for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;)
		put_client_name(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i)), 0,
		    CLIENT_NAMES_BYTES_MAX - user.size, to);
	buf_append(to, buf_bytes(&user));
	buf_free(&user);
}

void client_names_put(const struct byte_stream *s, struct buf *to)
{
	const X509 *certificate = tls_stream_certificate(s);
	struct buf common = { 0 };

	if (certificate == NULL)
		return;
	put_common_names(X509_get_subject_name(certificate), &common);
	put_alternative_names(certificate, CLIENT_NAMES_BYTES_MAX - common.size, to);
	buf_append(to, buf_bytes(&common));
	buf_free(&common);
}
