#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#include "common/net/addr.h"
#include "common/tls/tls.h"

/* The names by which nodes know each other's certificates. */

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

/* A final dot only keeps the resolver from its search domains, and a zone names an interface of this machine. */
static bool names_peer_host(struct x509_st *certificate, const char *host)
{
	size_t size = strcspn(host, "%");

	if (size > 1 && host[size - 1] == '.' && has_alternative_name(certificate, bytes_of(host, size - 1)))
		return true;
	return has_alternative_name(certificate, bytes_of(host, size));
}

bool tls_names_any(struct x509_st *certificate, const char *names)
{
	struct bytes list = bytes_text(names), name;

	while (addr_next(&list, &name)) {
		if (bytes_begins(name, bytes_text("*.")))
			name = bytes_from(name, 1);
		if (bytes_equal(name, bytes_text("*")) || has_alternative_name(certificate, name))
			return true;
	}
	return false;
}

bool tls_names_node(struct x509_st *certificate, struct bytes id, struct bytes peer)
{
	struct addr a;

	return has_alternative_name(certificate, id) ||
	       (addr_parse(peer, &a) && names_peer_host(certificate, a.host));
}

bool tls_names_by_wildcard(struct x509_st *certificate, struct bytes host)
{
	const unsigned flags = X509_CHECK_FLAG_NO_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
	char *text = bytes_dup_text(
	    bytes_of(host.data, host.size - (host.size > 0 && host.data[host.size - 1] == '.')));
	char *dot = strchr(text, '.');
	bool named = dot != NULL && dot > text && text[strspn(text, "0123456789.")] != '\0' &&
		     strpbrk(text, ":*") == NULL;

	if (named) {
		dot[-1] = '*';
		named = X509_check_host(certificate, dot - 1, 0, flags, NULL) == 1;
	}
	free(text);
	return named;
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
