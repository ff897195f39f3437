#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "worker/http/sharing/accounts.h"

static struct account *ref(struct accounts *all, uint64_t flow, enum standing standing)
{
	return account_ref(all, (struct account_key){ flow, standing });
}

static void a_connection_and_a_flight_of_one_address_share_an_account(void **state)
{
	struct accounts all = { 0 };
	const struct source unix_socket = { 0 };
	struct account *a = account_connect(&all, &unix_socket);
	struct account *unjudged = ref(&all, FLOW_UNIX, STANDING_UNJUDGED);

	(void)state;
	assert_ptr_not_equal(unjudged, a);
	account_unref(&all, unjudged);
	assert_ptr_equal(ref(&all, FLOW_UNIX, STANDING_PLAIN), a);
	account_count(&all, a, LIMIT_FLIGHTS, 0, 1);
	account_disconnect(&all, a, &unix_socket);
	assert_ptr_equal(account_find(&all, account_key_of(&unix_socket)), a);
	assert_false(account_admits(&all, a, LIMIT_FLIGHTS, 1, 1));
	assert_true(account_admits(&all, a, LIMIT_WORK, 1, 1));
	account_count(&all, a, LIMIT_FLIGHTS, 1, 0);
	account_unref(&all, a);
	assert_null(all.table);
}

static void the_largest_holder_is_found_with_its_holdings_in_order(void **state)
{
	struct accounts all = { 0 };
	struct account *a = ref(&all, 1, STANDING_PLAIN), *b = ref(&all, 2, STANDING_PLAIN);
	struct holding first = { .owner = &first }, second = { .owner = &second }, other = { 0 };

	(void)state;
	account_hold(&all, a, LIMIT_QUERIES, &first, 1);
	account_hold(&all, a, LIMIT_QUERIES, &second, 2);
	account_hold(&all, b, LIMIT_QUERIES, &other, 4);
	assert_ptr_equal(accounts_largest(&all, LIMIT_QUERIES), b);
	assert_null(accounts_largest(&all, LIMIT_STREAMS));

	account_hold(&all, a, LIMIT_QUERIES, &first, 3);
	assert_int_equal(all.totals[LIMIT_QUERIES], 9);
	assert_ptr_equal(accounts_largest(&all, LIMIT_QUERIES), a);
	assert_ptr_equal(account_oldest(a, LIMIT_QUERIES), &first);
	assert_ptr_equal(account_newest(a, LIMIT_QUERIES), &second);

	account_hold(&all, a, LIMIT_QUERIES, &second, 0);
	account_hold(&all, b, LIMIT_QUERIES, &other, 0);
	assert_ptr_equal(accounts_largest(&all, LIMIT_QUERIES), a);
	assert_ptr_equal(account_newest(a, LIMIT_QUERIES), &first);
	account_hold(&all, a, LIMIT_QUERIES, &first, 0);
	assert_null(accounts_largest(&all, LIMIT_QUERIES));
	account_unref(&all, a);
	account_unref(&all, b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_connection_and_a_flight_of_one_address_share_an_account),
		cmocka_unit_test(the_largest_holder_is_found_with_its_holdings_in_order),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
