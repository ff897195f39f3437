#include "common/tls/go_names.h"

#include <ctype.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <strings.h>

#define IPV4_BYTES 4
#define IPV6_BYTES 16

static bool is_known_kind(const GENERAL_NAME *n)
{
	return n->type == GEN_DNS || n->type == GEN_IPADD || n->type == GEN_EMAIL || n->type == GEN_URI;
}

/* For the known kinds. OpenSSL ends the bytes of a decoded string with a NUL. */
static const char *text_of_name(const GENERAL_NAME *n, size_t *size)
{
	const ASN1_STRING *value = GENERAL_NAME_get0_value(n, NULL);

	*size = (size_t)ASN1_STRING_length(value);
	return *size > 0 ? (const char *)ASN1_STRING_get0_data(value) : "";
}

/* The host in a name that is no IP address. */
static const char *host_of_name(const GENERAL_NAME *n, size_t *size)
{
	const char *text = text_of_name(n, size), *end = text + *size;

	if (n->type == GEN_URI) {
		text += strcspn(text, ":/?#");
		text = strncmp(text, "://", 3) == 0 ? text + 3 : end;
		end = text + strcspn(text, "/?#");
	}
	for (const char *at = text; n->type != GEN_DNS && at < end; at++)
		if (*at == '@')
			text = at + 1;
	*size = n->type == GEN_URI ? strcspn(text, ":/?#") : (size_t)(end - text);
	return text;
}

/* No label is empty or has a blank. */
static bool is_domain(const char *text, size_t size)
{
	for (size_t i = 0; i < size; i++)
		if (!isgraph((unsigned char)text[i]) ||
		    (text[i] == '.' && (i == 0 || i == size - 1 || text[i - 1] == '.')))
			return false;
	return true;
}

static bool can_parse_name(const GENERAL_NAME *n)
{
	size_t size;
	const char *text = text_of_name(n, &size);

	if (n->type == GEN_IPADD)
		return size == IPV4_BYTES || size == IPV6_BYTES;
	for (size_t i = 0; i < size; i++)
		if (!isascii(text[i]) || (n->type == GEN_URI && iscntrl((unsigned char)text[i])))
			return false;
	text = host_of_name(n, &size);
	return n->type != GEN_URI || is_domain(text, size);
}

static bool can_parse_constraint(const GENERAL_NAME *n)
{
	size_t size;
	const char *text = text_of_name(n, &size);

	if (n->type == GEN_IPADD)
		return size / 2 == IPV4_BYTES || size / 2 == IPV6_BYTES;
	return text[0] == '.' ? size > 1 && is_domain(text + 1, size - 1) : is_domain(text, size);
}

/* The permitted constraints, and then the excluded ones. NULL behind the last. */
static const GENERAL_NAME *constraint_at(const NAME_CONSTRAINTS *c, int i, bool *is_excluded)
{
	const int permitted =
	    c == NULL || c->permittedSubtrees == NULL ? 0 : sk_GENERAL_SUBTREE_num(c->permittedSubtrees);
	const GENERAL_SUBTREE *tree = NULL;

	*is_excluded = i >= permitted;
	if (c != NULL)
		tree = *is_excluded ? sk_GENERAL_SUBTREE_value(c->excludedSubtrees, i - permitted)
				    : sk_GENERAL_SUBTREE_value(c->permittedSubtrees, i);
	return tree != NULL ? tree->base : NULL;
}

enum go_names_form go_names_inspect(const X509 *x)
{
	int names_critical, constraints_critical, known = 0;
	GENERAL_NAMES *names = X509_get_ext_d2i(x, NID_subject_alt_name, &names_critical, NULL);
	NAME_CONSTRAINTS *constraints =
	    X509_get_ext_d2i(x, NID_name_constraints, &constraints_critical, NULL);
	bool is_excluded, is_unknown, can_parse = true;
	const GENERAL_NAME *n;

	for (int i = 0; (n = sk_GENERAL_NAME_value(names, i)) != NULL; i++) {
		known += is_known_kind(n);
		can_parse &= !is_known_kind(n) || can_parse_name(n);
	}
	is_unknown = names_critical == 1 && known == 0;
	for (int i = 0; (n = constraint_at(constraints, i, &is_excluded)) != NULL; i++) {
		is_unknown |= constraints_critical == 1 && !is_known_kind(n);
		can_parse &= !is_known_kind(n) || can_parse_constraint(n);
	}
	GENERAL_NAMES_free(names);
	NAME_CONSTRAINTS_free(constraints);
	return !can_parse ? GO_NAMES_MALFORMED : is_unknown ? GO_NAMES_UNKNOWN : GO_NAMES_GOOD;
}

/* Both are of one kind. A wildcard is excluded if any name that it stands for is. */
static bool is_within(const GENERAL_NAME *n, const GENERAL_NAME *constraint, bool is_excluded)
{
	size_t size, base_size, host_size;
	const char *text = text_of_name(n, &size), *base = text_of_name(constraint, &base_size), *host, *tail;
	bool is_in_network = base_size == 2 * size;

	if (n->type == GEN_IPADD) {
		for (size_t i = 0; is_in_network && i < size; i++)
			is_in_network = ((text[i] ^ base[i]) & base[size + i]) == 0;
		return is_in_network;
	}
	host = host_of_name(n, &host_size);
	if (n->type == GEN_EMAIL && strchr(base, '@') != NULL)
		return strcasecmp(text, base) == 0 && strncmp(text, base, size - host_size) == 0;
	if (is_excluded && host[0] == '*' && strchr(host, '.') != NULL && strchr(base, '.') != NULL &&
	    strcasecmp(strchr(host, '.'), strchr(base, '.')) == 0)
		return true;
	if (base_size == 0 || base_size > host_size)
		return base_size == 0;
	tail = host + host_size - base_size;
	return strncasecmp(tail, base, base_size) == 0 && (tail == host || base[0] == '.' || tail[-1] == '.');
}

/* Under any constraint, even one of another kind, a name must have a host that constraints could apply to. */
static bool has_comparable_host(const GENERAL_NAME *n)
{
	size_t size, whole;
	const char *host = host_of_name(n, &size);

	if (n->type == GEN_URI)
		return host[0] != '[' && strspn(host, "0123456789.") < size;
	return is_domain(host, size) && (n->type == GEN_DNS || host > text_of_name(n, &whole) + 1);
}

static int judge_name(const GENERAL_NAME *n, const NAME_CONSTRAINTS *constraints)
{
	bool is_excluded, needs_permit = false, is_permitted = false;
	const GENERAL_NAME *c;

	if (n->type != GEN_IPADD && !has_comparable_host(n))
		return X509_V_ERR_UNSUPPORTED_NAME_SYNTAX;
	for (int i = 0; (c = constraint_at(constraints, i, &is_excluded)) != NULL; i++) {
		const bool matches = c->type == n->type && is_within(n, c, is_excluded);

		if (matches && is_excluded)
			return X509_V_ERR_EXCLUDED_VIOLATION;
		needs_permit |= c->type == n->type && !is_excluded;
		is_permitted |= matches;
	}
	return needs_permit && !is_permitted ? X509_V_ERR_PERMITTED_VIOLATION : X509_V_OK;
}

int go_names_judge(const X509 *x, const X509 *authority)
{
	GENERAL_NAMES *names = X509_get_ext_d2i(x, NID_subject_alt_name, NULL, NULL);
	NAME_CONSTRAINTS *constraints = X509_get_ext_d2i(authority, NID_name_constraints, NULL, NULL);
	int verdict = X509_V_OK;

	for (int i = 0; constraints != NULL && verdict == X509_V_OK && i < sk_GENERAL_NAME_num(names); i++)
		if (is_known_kind(sk_GENERAL_NAME_value(names, i)))
			verdict = judge_name(sk_GENERAL_NAME_value(names, i), constraints);
	GENERAL_NAMES_free(names);
	NAME_CONSTRAINTS_free(constraints);
	return verdict;
}
