#include <openssl/err.h>
#include <string.h>

#include "common/net/addr.h"
#include "common/tls/context.h"
#include "common/tls/issue.h"

/* Makes the certificate of a port that was given none. */

#define KEY_LABEL "PRIVATE KEY-----"
/* The whole subject and issuer, as in etcd. */
#define ORGANIZATION "etcd"

bool tls_is_self_made(const struct conf_file *f)
{
	X509 *x = tls_parse_first_certificate(buf_bytes(&f->content));
	X509_NAME *name = tls_new_subject(ORGANIZATION, NULL);
	const bool is_made = x != NULL && X509_NAME_cmp(X509_get_subject_name(x), name) == 0 &&
			     X509_NAME_cmp(X509_get_issuer_name(x), name) == 0 &&
			     !bytes_contain(buf_bytes(&f->content), bytes_text(KEY_LABEL));

	X509_NAME_free(name);
	X509_free(x);
	ERR_clear_error();
	return is_made;
}

bool tls_make_self_signed(const char *endpoints, unsigned days, struct bytes key, struct buf *certificate)
{
	struct tls_order o = {
		.purpose = PURPOSE_NODE, .organization = ORGANIZATION, .from = time(NULL), .key = key
	};
	struct buf hosts = { 0 };
	struct endpoint e;
	bool is_signed;

	buf_append_text(&hosts, "localhost");
	for (struct bytes rest = bytes_text(endpoints), one; addr_next(&rest, &one);)
		if (endpoint_parse(one, &e) && e.addr.host[0] != '\0')
			buf_printf(&hosts, ",%s", e.addr.host);
	o.hosts = buf_text(&hosts);
	o.until = o.from + days * TLS_DAY_S;
	is_signed = tls_issue(&o, certificate);
	buf_free(&hosts);
	return is_signed;
}
