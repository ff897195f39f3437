#include "common/tls/policy.h"

#include <openssl/x509v3.h>
#include <stdlib.h>

#include "common/conf/etcd_mode.h"
#include "common/net/addr.h"
#include "common/tls/chain.h"
#include "common/tls/crl.h"
#include "common/tls/tls.h"

/* Of several common names, Go knows only the last. */
static bool has_common_name(X509 *certificate, struct bytes wanted)
{
	const X509_NAME *subject = X509_get_subject_name(certificate);
	const ASN1_STRING *last = NULL;
	unsigned char *text = NULL;
	bool is_equal;
	int size;

	for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;)
		last = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i));
	size = last == NULL ? -1 : ASN1_STRING_to_UTF8(&text, last);
	is_equal = size > 0 && bytes_equal(bytes_of(text, (size_t)size), wanted);
	OPENSSL_free(text);
	return is_equal;
}

/* As Go's VerifyHostname: an IP address matches only addresses, and the subject never counts. */
static bool has_host_name(X509 *certificate, struct bytes wanted)
{
	const unsigned flags = X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
	const int no_address = -2;
	char *text;
	int found;

	if (wanted.size > 2 && wanted.data[0] == '[' && wanted.data[wanted.size - 1] == ']')
		wanted = bytes_of(wanted.data + 1, wanted.size - 2);
	else if (wanted.size > 0 && wanted.data[wanted.size - 1] == '.')
		wanted.size--;
	text = bytes_dup_text(wanted);
	found = X509_check_ip_asc(certificate, text, 0);
	/* To OpenSSL, a leading dot stands for a whole domain. */
	if (found == no_address && text[0] != '\0' && text[0] != '.')
		found = X509_check_host(certificate, text, 0, flags, NULL);
	free(text);
	return found == 1;
}

static bool is_name_allowed(X509 *certificate, const char *names, bool (*has)(X509 *, struct bytes))
{
	for (struct bytes rest = bytes_text(names), name; addr_next(&rest, &name);)
		if (has(certificate, name))
			return true;
	return names[0] == '\0';
}

static int judge_revocation(const char *path, STACK_OF(X509) * shown)
{
	struct buf why = { 0 };
	struct crl *crl = crl_read(path, &why);
	int verdict = crl == NULL ? X509_V_ERR_UNABLE_TO_GET_CRL : X509_V_OK;

	for (int i = 0; verdict == X509_V_OK && i < sk_X509_num(shown); i++)
		if (crl_revokes(crl, sk_X509_value(shown, i)))
			verdict = X509_V_ERR_CERT_REVOKED;
	crl_free(crl);
	buf_free(&why);
	return verdict;
}

int tls_policy_judge_names(const struct tls_policy *p, X509 *certificate)
{
	if (!is_name_allowed(certificate, p->common_names, has_common_name))
		return X509_V_ERR_APPLICATION_VERIFICATION;
	if (!is_name_allowed(certificate, p->host_names, has_host_name) &&
	    !(p->like_go && is_name_allowed(certificate, p->host_names, tls_names_by_wildcard)))
		return X509_V_ERR_HOSTNAME_MISMATCH;
	return X509_V_OK;
}

/* The chain comes first, so that a stranger cannot make the node read a large list. */
static int verify_with_policy(X509_STORE_CTX *check, void *arg)
{
	const struct tls_policy *p = arg;
	const SSL *ssl = X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx());
	int verdict;

	if (chain_verify(check, !SSL_is_server(ssl), p->like_go) != CHAIN_ACCEPTED)
		return 0;
	verdict = tls_policy_judge_names(p, X509_STORE_CTX_get0_cert(check));
	if (verdict == X509_V_OK && p->crl_path[0] != '\0')
		verdict = judge_revocation(p->crl_path, X509_STORE_CTX_get0_untrusted(check));
	X509_STORE_CTX_set_error(check, verdict);
	return verdict == X509_V_OK;
}

void tls_policy_use(struct tls_policy *p, SSL_CTX *ctx, const struct conf *c, const char *crl_path,
    const char *common_names, const char *host_names)
{
	*p = (struct tls_policy){ xstrdup(crl_path), xstrdup(common_names), xstrdup(host_names),
		tls_is_like_go(c) };
	SSL_CTX_set_cert_verify_callback(ctx, verify_with_policy, p);
}

static int verify_server_like_go(X509_STORE_CTX *check, void *arg)
{
	(void)arg;
	return chain_verify(check, true, true) == CHAIN_ACCEPTED;
}

void tls_policy_verify_like_go(SSL_CTX *ctx)
{
	SSL_CTX_set_cert_verify_callback(ctx, verify_server_like_go, NULL);
}

bool tls_is_like_go(const struct conf *c)
{
	return etcd_mode_has(c, ETCD_MODE_CERTIFICATES_LIKE_GO);
}

void tls_policy_fini(struct tls_policy *p)
{
	free(p->crl_path);
	free(p->common_names);
	free(p->host_names);
}

const char *tls_policy_explain(long verdict)
{
	switch (verdict) {
	case X509_V_ERR_APPLICATION_VERIFICATION:
		return "its common name is not among the allowed ones";
	case X509_V_ERR_HOSTNAME_MISMATCH:
		return "it has none of the allowed host names";
	case X509_V_ERR_UNABLE_TO_GET_CRL:
		return "this node's revocation list is missing, unreadable or corrupt";
	default:
		return chain_explain(verdict);
	}
}
