#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "common/mem.h"
#include "common/tls/chain.h"
#include "common/tls/go_rules.h"
#include "common/tls/tls.h"

/* Chains that OpenSSL refuses. tests/compatibility/chains_differential_test.py has many more, and asks Go itself. */

#define LEVELS 3
#define DAY_S (24L * 60 * 60)
#define CA " basicConstraints=CA:TRUE"
#define NO_ISSUER X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY

/* A certificate is its common name, and extensions as openssl spells them. The first is trusted, and the last is a client's. */
static const struct row {
	int verdict;
	const char *path[LEVELS];
} rows[] = {
	{ X509_V_OK, { "a" CA, "a" } },
	{ X509_V_OK, { "a" CA, "a" CA, "a" } },
	{ X509_V_OK, { "a" CA, "a" CA, "b" } },
	{ X509_V_OK, { "a" CA " subjectKeyIdentifier=01", "b authorityKeyIdentifier=DER:30:03:80:01:02" } },
	{ X509_V_OK, { "a" CA, "b keyUsage=keyEncipherment,dataEncipherment extendedKeyUsage=clientAuth" } },
	{ X509_V_OK, { "a" CA, "b extendedKeyUsage=anyExtendedKeyUsage" } },
	{ X509_V_OK, { "a" CA, "b nsCertType=server" } },
	{ X509_V_OK, { "a" CA " nameConstraints=permitted;DNS:x.org", "etcd.node" } },
	{ X509_V_OK, { "a" CA " nameConstraints=excluded;DNS:node", "etcd.node" } },
	{ X509_V_OK,
	    { "a" CA " nameConstraints=permitted;DNS:x.org", "a subjectAltName=DNS:n.X.org,IP:10.0.0.1" } },
	{ X509_V_ERR_PERMITTED_VIOLATION,
	    { "a" CA " nameConstraints=permitted;DNS:x.org", "a subjectAltName=DNS:nx.org" } },
	{ X509_V_ERR_PERMITTED_VIOLATION, { "a" CA " nameConstraints=permitted;IP:10.0.0.0/255.0.0.0", "b" CA,
					      "c subjectAltName=IP:11.0.0.1" } },
	{ X509_V_ERR_EXCLUDED_VIOLATION,
	    { "a" CA " nameConstraints=excluded;DNS:n.x.org", "a subjectAltName=DNS:*.x.org" } },
	{ X509_V_ERR_INVALID_PURPOSE, { "a" CA, "a extendedKeyUsage=serverAuth" } },
	{ X509_V_ERR_INVALID_PURPOSE,
	    { "a" CA, "b" CA " extendedKeyUsage=serverAuth", "c extendedKeyUsage=clientAuth" } },
	{ X509_V_ERR_INVALID_CA, { "a" CA, "b", "b" } },
	{ X509_V_ERR_INVALID_CA, { "a keyUsage=keyCertSign", "a" } },
	{ X509_V_ERR_KEYUSAGE_NO_CERTSIGN, { "a" CA " keyUsage=digitalSignature", "a" } },
	{ X509_V_ERR_PATH_LENGTH_EXCEEDED, { "a" CA ",pathlen:0", "b" CA, "b" } },
	{ X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION, { "a" CA, "a nsCertType=critical,client" } },
	{ X509_V_ERR_CERT_HAS_EXPIRED, { "a" CA, "a expired" } },
	{ X509_V_ERR_CERT_HAS_EXPIRED, { "a" CA " expired", "a" } },
	{ X509_V_ERR_CERT_HAS_EXPIRED, { "a" CA, "b expired nsCertType=server" } },
	{ GO_RULES_UNSUPPORTED, { "a" CA, "a SHA1" } },
	{ GO_RULES_POLICIES, { "a" CA, "b" CA " policyConstraints=requireExplicitPolicy:0", "b" } },
};

static EVP_PKEY *keys[LEVELS + 1];

static X509 *make_certificate(const char *spelled, EVP_PKEY *key, X509 *issuer, EVP_PKEY *signer)
{
	char *text = xstrdup(spelled), *rest = text, *word = strsep(&rest, " ");
	X509 *x = X509_new();

	X509_set_version(x, X509_VERSION_3);
	X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_ASC, (uint8_t *)word, -1, -1, 0);
	X509_set_issuer_name(x, X509_get_subject_name(issuer != NULL ? issuer : x));
	X509_gmtime_adj(X509_getm_notBefore(x), -2 * DAY_S);
	X509_gmtime_adj(X509_getm_notAfter(x), strstr(spelled, "expired") != NULL ? -DAY_S : DAY_S);
	X509_set_pubkey(x, key);
	while ((word = strsep(&rest, " ")) != NULL) {
		const char *name = strsep(&word, "=");
		X509_EXTENSION *e = word != NULL ? X509V3_EXT_nconf(NULL, NULL, name, word) : NULL;

		assert_true(word == NULL || (e != NULL && X509_add_ext(x, e, -1) == 1));
		X509_EXTENSION_free(e);
	}
	assert_true(X509_sign(x, signer, strstr(spelled, "SHA1") != NULL ? EVP_sha1() : EVP_sha256()) > 0);
	free(text);
	return x;
}

/* With a `forger`, that key signs the last certificate. */
static int verify_row(const struct row *r, bool like_go, EVP_PKEY *forger)
{
	STACK_OF(X509) *shown = sk_X509_new_null();
	X509_STORE *store = X509_STORE_new();
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	X509 *root = make_certificate(r->path[0], keys[0], NULL, keys[0]), *x = root;
	enum chain_outcome outcome;
	int verdict;

	for (int i = 1; i < LEVELS && r->path[i] != NULL; i++) {
		const bool is_forged = forger != NULL && (i == LEVELS - 1 || r->path[i + 1] == NULL);

		x = make_certificate(r->path[i], keys[i], x, is_forged ? forger : keys[i - 1]);
		sk_X509_unshift(shown, x);
	}
	X509_STORE_add_cert(store, root);
	X509_STORE_CTX_init(check, store, x, shown);
	X509_STORE_CTX_set_default(check, "ssl_client");
	ERR_clear_error();
	outcome = chain_verify(check, false, like_go);
	verdict = X509_STORE_CTX_get_error(check);
	assert_int_equal(outcome == CHAIN_ACCEPTED, verdict == X509_V_OK);
	assert_int_equal(outcome == CHAIN_REFUSED_UNLIKE_GO, verdict == GO_RULES_POLICIES);
	assert_true(!like_go || ERR_peek_error() == 0);
	X509_STORE_CTX_free(check);
	X509_STORE_free(store);
	sk_X509_pop_free(shown, X509_free);
	X509_free(root);
	return verdict;
}

static void each_chain_gets_the_verdict_of_go_with_its_true_cause(void **state)
{
	(void)state;
	for (size_t i = 0; i < countof(rows); i++) {
		const int verdict = verify_row(&rows[i], true, NULL);

		if (verdict != rows[i].verdict)
			fail_msg("row %zu: %s", i, chain_explain(verdict));
	}
}

static void outside_etcd_mode_all_are_refused(void **state)
{
	(void)state;
	for (size_t i = 0; i < countof(rows); i++)
		assert_int_not_equal(verify_row(&rows[i], false, NULL), X509_V_OK);
}

static void no_forged_twin_is_accepted(void **state)
{
	(void)state;
	for (size_t i = 0; i < countof(rows); i++) {
		assert_int_not_equal(
		    verify_row(&rows[i], true, keys[rows[i].path[2] != NULL ? 2 : 1]), X509_V_OK);
		assert_int_not_equal(verify_row(&rows[i], true, keys[LEVELS]), X509_V_OK);
	}
	assert_int_equal(verify_row(&rows[0], true, keys[1]), X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT);
	assert_int_equal(verify_row(&rows[0], true, keys[LEVELS]), NO_ISSUER);
}

static void a_wildcard_stands_for_one_label_of_a_name(void **state)
{
	static const struct {
		const char *pattern, *host;
		bool matches;
	} cases[] = { { "*.etcd", "n1.etcd", true }, { "*.etcd", "n_1.ETCD.", true },
		{ "*.etcd", "etcd", false }, { "*.etcd", ".etcd", false }, { "*.etcd", "a.b.etcd", false },
		{ "*.0.0.1", "127.0.0.1", false } };

	(void)state;
	for (size_t i = 0; i < countof(cases); i++) {
		char *spelled = xasprintf("a subjectAltName=DNS:%s", cases[i].pattern);
		X509 *x = make_certificate(spelled, keys[0], NULL, keys[0]);

		assert_int_equal(tls_names_by_wildcard(x, bytes_text(cases[i].host)), cases[i].matches);
		X509_free(x);
		free(spelled);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_chain_gets_the_verdict_of_go_with_its_true_cause),
		cmocka_unit_test(outside_etcd_mode_all_are_refused),
		cmocka_unit_test(no_forged_twin_is_accepted),
		cmocka_unit_test(a_wildcard_stands_for_one_label_of_a_name),
	};
	int failed;

	for (int i = 0; i <= LEVELS; i++)
		keys[i] = EVP_EC_gen("P-256");
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	for (int i = 0; i <= LEVELS; i++)
		EVP_PKEY_free(keys[i]);
	return failed;
}
