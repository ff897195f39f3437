/* Rules against the arrays among a token's claims. Every signature counts as valid here. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/text/base64.h"
#include "worker/signon/jwt.h"
#include "worker/signon/keys.h"
#include "worker/signon/verdict.h"

static size_t comparisons;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
int __real_json_equal(const json_t *a, const json_t *b);
int __wrap_json_equal(const json_t *a, const json_t *b);
bool __wrap_key_verifies(void);

int __wrap_json_equal(const json_t *a, const json_t *b)
{
	comparisons++;
	return __real_json_equal(a, b);
}

bool __wrap_key_verifies(void)
{
	return true;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void put_part(struct buf *token, struct bytes part)
{
	size_t at = token->size;

	text_put_base64(token, part);
	while (token->data[token->size - 1] == '=')
		token->size--;
	for (; at < token->size; at++)
		token->data[at] = token->data[at] == '+'   ? '-'
				  : token->data[at] == '/' ? '_'
							   : token->data[at];
	buf_append_text(token, ".");
}

/* The principal 0 refuses. */
static void add_rule(struct buf *rules, const char *group, uint64_t principal)
{
	char *claims = xasprintf("{\"groups\":%s}", group);

	kv_rule_put(rules, &(struct kv_rule){ bytes_text(claims), bytes_text("p"), principal });
	free(claims);
}

/* Frees the rules. Returns the place of the one that admits, from 1, or else 0. */
static size_t judge(struct buf *rules, const char *groups)
{
	char *claims =
	    xasprintf("{\"iss\":\"u\",\"aud\":\"a\",\"exp\":9,\"sub\":\"ann\",\"groups\":[%s]}", groups);
	struct buf key = { 0 }, issuer = { 0 }, signers = { 0 }, token = { 0 };
	struct verdict v = { 0 };
	size_t rule;

	signon_key_put(&key, &(struct signon_key){ .type = KEY_ED25519 });
	kv_issuer_put(&issuer, &(struct kv_issuer){ bytes_text("corp"), 1, bytes_text("u"), bytes_text("a"),
				   bytes_text("sub"), .rules = buf_bytes(rules) });
	signon_signer_put(&signers, &(struct signon_signer){ buf_bytes(&issuer), 1, buf_bytes(&key) });
	put_part(&token, bytes_text("{\"alg\":\"EdDSA\"}"));
	put_part(&token, bytes_text(claims));
	verdict_reach(&v, buf_bytes(&signers), buf_bytes(&token), 1);
	assert_true(v.kind == JWT_ACCEPTED || v.kind == JWT_UNWANTED);
	rule = v.rule;
	verdict_fini(&v);
	buf_free(&key);
	buf_free(&issuer);
	buf_free(&signers);
	buf_free(&token);
	buf_free(rules);
	free(claims);
	return rule;
}

static void an_element_admits_if_it_is_equal_and_refuses_if_it_is_spelt_alike(void **state)
{
	static const struct {
		const char *wanted, *groups;
		bool admits, refuses;
	} cases[] = {
		{ "\"ops\"", "\"a\",\"ops\",\"ops\"", true, true },
		{ "\"ops\"", "\"op\",\"\\\"ops\",[\"ops\"],null,\"\"", false, false },
		{ "\"\\\"ops\"", "\"ops\"", false, false },
		{ "42", "\"42\",42", true, true },
		{ "42", "\"42\"", false, true },
		{ "\"42\"", "42", false, true },
		{ "42", "42.0,\"042\",420", false, false },
		{ "true", "\"true\"", false, true },
		{ "\"false\"", "false", false, true },
		{ "\"null\"", "null", false, false },
		{ "{\"a\":1,\"b\":\"x\"}", "{},{\"b\":\"x\",\"a\":1}", true, true },
		{ "{\"a\":1}", "{\"a\":1,\"b\":2},{\"a\":\"1\"},\"{\\\"a\\\":1}\"", false, false },
		{ "\"{}\"", "{}", false, false },
		{ "\"ops\"", "", false, false },
	};
	struct buf rules = { 0 };

	(void)state;
	for (size_t i = 0; i < countof(cases); i++) {
		add_rule(&rules, cases[i].wanted, 7);
		assert_int_equal(judge(&rules, cases[i].groups), cases[i].admits);
		add_rule(&rules, cases[i].wanted, 0);
		kv_rule_put(&rules, &(struct kv_rule){ bytes_text("{\"sub\":\"ann\"}"), bytes_text("p"), 7 });
		assert_int_equal(judge(&rules, cases[i].groups), cases[i].refuses ? 0 : 2);
	}
}

static void the_work_grows_with_rules_plus_groups(void **state)
{
	const unsigned rule_count = 5000, group_count = 1200;
	struct buf rules = { 0 }, text = { 0 };

	(void)state;
	for (unsigned i = 1; i <= rule_count; i++) {
		buf_clear(&text);
		buf_printf(&text, "\"g%u\"", i);
		add_rule(&rules, buf_text(&text), i % 2 == 0 ? 7 : 0);
	}
	for (unsigned i = 1; i < group_count; i++)
		buf_printf(&text, ",\"h%u\"", i);
	comparisons = 0;
	assert_int_equal(judge(&rules, buf_text(&text)), rule_count);
	assert_in_range(comparisons, 1, 2 * (rule_count + group_count));
	buf_free(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_element_admits_if_it_is_equal_and_refuses_if_it_is_spelt_alike),
		cmocka_unit_test(the_work_grows_with_rules_plus_groups),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
