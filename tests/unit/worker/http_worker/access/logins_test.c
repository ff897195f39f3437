/* The times of tokens, at two HTTP workers of one member. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>
#include <string.h>

#include "worker/http_worker/access/logins.h"

#define TTL_MS 1000

static const struct ipc_login_key keys[] = { { .epoch = 5, .secret = "new" },
	{ .epoch = 4, .secret = "old" } };
static struct recent_table uses;
static struct logins workers[2];
static struct authorization token;

static struct authorization log_in(uint64_t principal)
{
	char text[LOGIN_TOKEN_BYTES + 1];
	struct authorization a = { .given = true };

	logins_issue(&workers[0], (struct login_payload){ .principal = principal }, text);
	digest_compute(bytes_text(text), a.digest);
	memcpy(a.payload, text + strlen(LOGIN_PREFIX), sizeof(a.payload));
	return a;
}

static enum login_state use_at(size_t worker, int64_t ms)
{
	return logins_check(&workers[worker], &token, (uint64_t)ms, (struct instant){ span_ms(ms).ns });
}

static int set_up(void **state)
{
	(void)state;
	memset(&uses, 0, sizeof(uses));
	for (size_t i = 0; i < 2; i++) {
		workers[i] = (struct logins){ .ttl = span_ms(TTL_MS), .uses = &uses };
		logins_set_keys(&workers[i], bytes_of(&keys[1], sizeof(keys[1])));
	}
	token = log_in(1);
	return 0;
}

static void test_a_use_counts_at_every_worker_and_a_refusal_at_none(void **state)
{
	(void)state;
	assert_int_equal(use_at(0, 900), LOGIN_VALID);
	assert_int_equal(use_at(1, 1800), LOGIN_VALID);
	assert_int_equal(use_at(0, 2700), LOGIN_VALID);
	assert_int_equal(use_at(1, 3701), LOGIN_ENDED);
	assert_int_equal(use_at(1, 3702), LOGIN_ENDED);
}

static void test_no_use_prolongs_a_lifetime(void **state)
{
	(void)state;
	workers[0].lifetime = span_ms(3000);
	assert_int_equal(use_at(0, 2900), LOGIN_VALID);
	assert_int_equal(use_at(0, 3001), LOGIN_ENDED);
	workers[1].lifetime = span_ms(TTL_MS / 2);
	assert_int_equal(use_at(1, TTL_MS / 2 + 1), LOGIN_ENDED);
}

static void test_a_token_ends_with_its_key_and_is_unknown_without_it(void **state)
{
	(void)state;
	assert_int_equal(use_at(0, 1), LOGIN_VALID);
	logins_set_keys(&workers[0], bytes_of(keys, sizeof(keys)));
	assert_int_equal(use_at(0, 2), LOGIN_ENDED);
	assert_int_equal(token.login_epoch, 4);
	logins_set_keys(&workers[0], bytes_of(keys, sizeof(keys[0])));
	assert_int_equal(use_at(0, 3), LOGIN_UNKNOWN);
}

static void test_a_checked_token_vouches_for_no_other_payload(void **state)
{
	(void)state;
	assert_int_equal(use_at(0, 1), LOGIN_VALID);
	memcpy(token.payload, log_in(2).payload, sizeof(token.payload));
	assert_int_equal(use_at(0, 2), LOGIN_UNKNOWN);
}

static void test_a_full_set_forgets_the_use_that_is_longest_ago(void **state)
{
	struct recent found;

	(void)state;
	for (uint64_t i = 1; i <= RECENT_WAYS; i++)
		recent_put(&uses, i * RECENT_SETS, (struct recent){ { i == 3 ? 1 : 2 }, i });
	recent_put(&uses, (uint64_t)5 * RECENT_SETS, (struct recent){ { 3 }, 5 });
	assert_true(recent_get(&uses, (uint64_t)3 * RECENT_SETS, &found));
	recent_put(
	    &uses, (uint64_t)(RECENT_WAYS + 1) * RECENT_SETS, (struct recent){ { 4 }, RECENT_WAYS + 1 });
	for (uint64_t i = 1; i <= RECENT_WAYS + 1; i++)
		assert_int_equal(
		    recent_get(&uses, i * RECENT_SETS, &found) ? found.value : 0, i == 3 ? 0 : i);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_a_use_counts_at_every_worker_and_a_refusal_at_none, set_up),
		cmocka_unit_test_setup(test_no_use_prolongs_a_lifetime, set_up),
		cmocka_unit_test_setup(test_a_token_ends_with_its_key_and_is_unknown_without_it, set_up),
		cmocka_unit_test_setup(test_a_checked_token_vouches_for_no_other_payload, set_up),
		cmocka_unit_test_setup(test_a_full_set_forgets_the_use_that_is_longest_ago, set_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
