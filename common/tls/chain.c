#include "common/tls/chain.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <sys/param.h>

#include "common/tls/context.h"
#include "common/tls/go_rules.h"

/* The bounds of a second look, which any stranger can cause. */
#define SHOWN_MOST 10
#define SIGNATURES_MOST 32

/* The objections of OpenSSL that give way to a rule of go_rules.h. None is about trust or a signature. */
static const int relaxations[] = {
	X509_V_ERR_INVALID_PURPOSE, /* keyUsage, nsCertType, anyExtendedKeyUsage */
	X509_V_ERR_PERMITTED_VIOLATION, /* a constraint on the subject, or on a subdomain in a URI or mail address */
	X509_V_ERR_EXCLUDED_VIOLATION, /* a constraint on the subject */
	X509_V_ERR_UNSUPPORTED_CONSTRAINT_TYPE, /* a constraint of another kind that is not critical */
	X509_V_ERR_UNSUPPORTED_NAME_SYNTAX, /* a mail address in the subject */
};

struct chain_search {
	X509_STORE_CTX *check;
	bool is_server;
	X509 *shown[SHOWN_MOST]; /* the first is the one in question */
	X509 *path[SHOWN_MOST + 1]; /* the first is trusted, and each has signed the next */
	int shown_count, count, signatures;
	int verdict;
	enum chain_outcome outcome;
};

static bool is_relaxed(int verdict)
{
	for (size_t i = 0; i < countof(relaxations); i++)
		if (relaxations[i] == verdict)
			return true;
	return false;
}

static int relax_verdict(int is_good, X509_STORE_CTX *check)
{
	return is_good || is_relaxed(X509_STORE_CTX_get_error(check));
}

/* Asks OpenSSL about a chain of two, or of one if both are the same. */
static int verify_under(const struct chain_search *s, X509 *x, X509 *issuer)
{
	X509_STORE_CTX *link = X509_STORE_CTX_new();
	STACK_OF(X509) *trusted = sk_X509_new_null();
	int verdict = X509_V_OK;

	tls_must(
	    link != NULL && sk_X509_push(trusted, issuer) > 0 && X509_STORE_CTX_init(link, NULL, x, NULL));
	tls_must(
	    X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(link), X509_STORE_CTX_get0_param(s->check)));
	X509_STORE_CTX_set_flags(link, X509_V_FLAG_PARTIAL_CHAIN);
	X509_STORE_CTX_set0_trusted_stack(link, trusted);
	X509_STORE_CTX_set_verify_cb(link, relax_verdict);
	if (X509_verify_cert(link) != 1)
		verdict = MAX(X509_STORE_CTX_get_error(link), X509_V_ERR_UNSPECIFIED);
	if (verdict == X509_V_ERR_EE_KEY_TOO_SMALL && X509_cmp(x, s->shown[0]) != 0)
		verdict = X509_V_ERR_CA_KEY_TOO_SMALL;
	X509_STORE_CTX_free(link);
	sk_X509_free(trusted);
	return verdict;
}

/* OpenSSL follows no link whose key identifiers disagree, or that leaves a certificate with its issuer's subject and no such
 * identifier. It has verified that signature in extend_path(), and here it checks the rest. */
static int verify_link(const struct chain_search *s, X509 *x, X509 *issuer)
{
	if (X509_self_signed(x, 0) == 0 && X509_check_issued(issuer, x) == X509_V_OK)
		return verify_under(s, x, issuer);
	return X509_check_ca(issuer) != 0 ? verify_under(s, x, x) : X509_V_ERR_INVALID_CA;
}

static void judge_path(struct chain_search *s)
{
	int verdict = go_rules_judge(s->path, s->count, s->is_server);
	bool suits_go;

	for (int i = 0; i < s->shown_count; i++)
		if (!go_rules_can_parse(s->shown[i]))
			verdict = GO_RULES_UNSUPPORTED;
	suits_go = verdict == X509_V_OK || verdict == GO_RULES_POLICIES;
	for (int i = 0; verdict == X509_V_OK && i < s->count; i++)
		verdict = i == 0 ? verify_under(s, s->path[0], s->path[0])
				 : verify_link(s, s->path[i], s->path[i - 1]);
	suits_go &= verdict != X509_V_ERR_CERT_HAS_EXPIRED && verdict != X509_V_ERR_CERT_NOT_YET_VALID;
	if (suits_go)
		s->outcome = verdict == X509_V_OK ? CHAIN_ACCEPTED : CHAIN_REFUSED_UNLIKE_GO;
	if (suits_go || s->outcome == CHAIN_REFUSED)
		s->verdict = verdict;
}

/* Go compares the bytes of names, and OpenSSL their meaning. */
static bool is_same_subject(const X509_NAME *a, const X509_NAME *b)
{
	struct bytes x, y;

	return X509_NAME_get0_der(a, &x.data, &x.size) == 1 && X509_NAME_get0_der(b, &y.data, &y.size) == 1 &&
	       bytes_equal(x, y);
}

static struct bytes alternative_names_of(const X509 *x)
{
	const ASN1_STRING *value =
	    X509_EXTENSION_get_data(X509_get_ext(x, X509_get_ext_by_NID(x, NID_subject_alt_name, -1)));

	return value == NULL ? bytes_text("")
			     : bytes_of(ASN1_STRING_get0_data(value), (size_t)ASN1_STRING_length(value));
}

static bool is_in_path(const struct chain_search *s, const X509 *x)
{
	for (int i = 0; i < s->count; i++)
		if (is_same_subject(X509_get_subject_name(x), X509_get_subject_name(s->path[i])) &&
		    ASN1_STRING_cmp(X509_get0_pubkey_bitstr(x), X509_get0_pubkey_bitstr(s->path[i])) == 0 &&
		    bytes_equal(alternative_names_of(x), alternative_names_of(s->path[i])))
			return true;
	return false;
}

/* The search goes down from the trusted end, so that a stranger cannot choose the keys of all those signatures. */
static void extend_path(struct chain_search *s, X509 *next)
{
	X509 *issuer = s->path[s->count - 1];

	if (s->outcome == CHAIN_ACCEPTED ||
	    !is_same_subject(X509_get_issuer_name(next), X509_get_subject_name(issuer)) ||
	    is_in_path(s, next) || ++s->signatures > SIGNATURES_MOST ||
	    X509_verify(next, X509_get0_pubkey(issuer)) != 1)
		return;
	s->path[s->count++] = next;
	if (next == s->shown[0])
		judge_path(s);
	else
		for (int i = 0; i < s->shown_count; i++)
			extend_path(s, s->shown[i]);
	s->count--;
}

static void search_from_trusted(struct chain_search *s, const X509_NAME *subject, X509 *next)
{
	STACK_OF(X509) *trusted = X509_STORE_CTX_get1_certs(s->check, subject);

	for (int i = 0; s->outcome != CHAIN_ACCEPTED && i < sk_X509_num(trusted); i++) {
		s->path[0] = sk_X509_value(trusted, i);
		if (next != NULL)
			extend_path(s, next);
		else if (X509_cmp(s->path[0], s->shown[0]) == 0)
			judge_path(s);
	}
	sk_X509_pop_free(trusted, X509_free);
}

static void look_again(struct chain_search *s)
{
	STACK_OF(X509) *others = X509_STORE_CTX_get0_untrusted(s->check);
	X509 *x = s->shown[0];

	/* If no path is found, these would be the wrong causes. */
	if (is_relaxed(s->verdict) ||
	    (s->verdict == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT && X509_self_signed(x, 1) != 1))
		s->verdict = X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;
	for (int i = 0; i < sk_X509_num(others) && s->shown_count < SHOWN_MOST; i++)
		if (sk_X509_value(others, i) != x)
			s->shown[s->shown_count++] = sk_X509_value(others, i);
	search_from_trusted(s, X509_get_subject_name(x), NULL);
	for (int i = 0; i < s->shown_count; i++)
		search_from_trusted(s, X509_get_issuer_name(s->shown[i]), s->shown[i]);
}

enum chain_outcome chain_verify(X509_STORE_CTX *check, bool is_server, bool like_go)
{
	struct chain_search s = { check, is_server, { X509_STORE_CTX_get0_cert(check) }, .shown_count = 1,
		.count = 1, .outcome = CHAIN_REFUSED };

	if (!like_go)
		return X509_verify_cert(check) == 1 ? CHAIN_ACCEPTED : CHAIN_REFUSED;
	/* An error that stayed in the queue would fail a later call on an accepted connection. */
	ERR_set_mark();
	if (X509_verify_cert(check) == 1) {
		s.outcome = CHAIN_ACCEPTED;
	} else {
		s.verdict = X509_STORE_CTX_get_error(check);
		look_again(&s);
		X509_STORE_CTX_set_error(check, s.verdict);
	}
	ERR_pop_to_mark();
	return s.outcome;
}

const char *chain_explain(long verdict)
{
	switch (verdict) {
	case GO_RULES_UNSUPPORTED:
		return "a certificate has an algorithm or an encoding that etcd does not accept either";
	case GO_RULES_POLICIES:
		return "its chain has policy constraints or mappings, and OpenSSL refuses its subject, key "
		       "identifier or usage";
	default:
		return X509_verify_cert_error_string(verdict);
	}
}
