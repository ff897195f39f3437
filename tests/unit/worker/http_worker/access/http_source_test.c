#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <arpa/inet.h>

#include "worker/http/sharing/accounts.h"
#include "worker/http_worker/access/guesses.h"

static struct source from(const char *text)
{
	struct source s = { .port = 1 };

	assert_int_equal(inet_pton(AF_INET6, text, &s.ip), 1);
	return s;
}

static struct instant at(int64_t s)
{
	return (struct instant){ span_ms(1000 * s).ns };
}

static bool share_a_limit(struct source a, struct source b)
{
	struct accounts all = { 0 };
	struct account *account = account_connect(&all, &a);

	assert_true(accounts_judge_source(&all, &b, 1));
	account_disconnect(&all, account, &a);
	assert_null(all.table);
	return b.excess;
}

static void connections_count_by_network(void **state)
{
	(void)state;
	assert_true(share_a_limit(from("2001:db8::1"), from("2001:db8::ff00:0:0:2")));
	assert_false(share_a_limit(from("2001:db8::1"), from("2001:db8:0:1::1")));
	assert_true(share_a_limit(from("::1"), from("::1")));
	assert_false(share_a_limit(from("::ffff:10.0.0.1"), from("::ffff:10.0.0.2")));
	assert_false(share_a_limit((struct source){ 0 }, (struct source){ 0 }));
}

static void excess_connections_are_bounded_and_take_no_place(void **state)
{
	static struct accounts all;
	struct source first = from("::1"), s = first;

	(void)state;
	for (int i = 0; i <= ACCOUNT_EXCESS_MAX; i++) {
		assert_true(accounts_judge_source(&all, &s, 1));
		account_connect(&all, &s);
	}
	assert_false(accounts_judge_source(&all, &s, 1));
	account_disconnect(&all, account_find(&all, account_key_of(&first)), &first);
	assert_true(accounts_judge_source(&all, &s, 1) && !s.excess);
}

static void failures_delay_then_ban_and_are_forgotten(void **state)
{
	static struct guesses g = { .failures_max = 2, .ban = { 60000000000 } };
	struct source s = from("2001:db8::1"), other = from("::ffff:0.0.0.0");

	(void)state;
	assert_int_equal(span_to_ms(guesses_fail(&g, &s, at(1))), 100);
	assert_int_equal(span_to_ms(guesses_fail(&g, &s, at(61))), 100);
	assert_int_equal(guesses_ban_s(&g, &s, at(61)), 0);
	assert_int_equal(span_to_ms(guesses_fail(&g, &s, at(100))), 200);
	assert_int_equal(guesses_ban_s(&g, &s, at(160)), 0);
	for (uint32_t i = 0; i < GUESSES_NETWORKS_MAX; i++) {
		assert_int_equal(guesses_ban_s(&g, &s, at(101)), 59);
		other.ip.s6_addr32[3] = i;
		assert_int_equal(span_to_ms(guesses_fail(&g, &other, at(101))), 100);
	}
	assert_int_equal(guesses_ban_s(&g, &s, at(101)), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(connections_count_by_network),
		cmocka_unit_test(excess_connections_are_bounded_and_take_no_place),
		cmocka_unit_test(failures_delay_then_ban_and_are_forgotten),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
