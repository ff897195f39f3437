#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "worker/http_worker/calls/credit.h"
#include "worker/http_worker/calls/flight.h"

static struct accounts accounts;

static void a_slot_is_reused_and_its_old_id_finds_nobody(void **state)
{
	struct flights *t = flights_new(&accounts, 2);
	struct flight *first = flights_add(t, 0, 0), *second;
	uint64_t old = first->id;

	(void)state;
	assert_ptr_equal(flights_find(t, old), first);
	flights_remove(t, first);
	assert_null(flights_find(t, old));
	second = flights_add(t, 0, 0);
	assert_ptr_equal(second, first);
	assert_int_not_equal(second->id, old);
	assert_null(flights_find(t, old));
	assert_null(flights_find(t, 1));
	assert_null(flights_find(t, UINT64_MAX));
	assert_int_equal(flights_count(t), 1);
	flights_free(t);
}

static void what_is_kept_is_counted(void **state)
{
	struct flights *t = flights_new(&accounts, 2);
	struct flight *a = flights_add(t, 0, 0), *b = flights_add(t, 0, 0);

	(void)state;
	flight_keep(t, a, bytes_text("token"), bytes_text("operation"));
	flight_keep(t, b, bytes_text(""), bytes_text("read"));
	assert_int_equal(flights_kept(t, REQUEST_READ), 18);
	assert_int_equal(a->token_bytes, 5);
	flight_drop_kept(t, a);
	assert_int_equal(flights_kept(t, REQUEST_READ), 4);
	flights_remove(t, a);
	flights_remove(t, b);
	assert_int_equal(flights_kept(t, REQUEST_READ), 0);
	flights_free(t);
}

static void a_full_table_refuses(void **state)
{
	struct flights *t = flights_new(&accounts, 3);
	struct flight *first = flights_add(t, 2, 0);

	(void)state;
	assert_non_null(first);
	assert_null(flights_add(t, 2, 0));
	assert_non_null(flights_add(t, 0, 0));
	assert_non_null(flights_add(t, 0, 0));
	assert_null(flights_add(t, 0, 0));
	flights_remove(t, first);
	assert_ptr_equal(flights_add(t, 0, 0), first);
	flights_free(t);
}

#define WINDOW FLIGHT_WINDOW_BYTES

static void credit_is_what_is_neither_owed_nor_unsent(void **state)
{
	struct credit c = { 0 };

	(void)state;
	assert_int_equal(credit_grant(&c, WINDOW, 0), WINDOW);
	assert_int_equal(credit_grant(&c, WINDOW, 0), 0);
	/* What came waits for the client: there is no room yet. */
	credit_spend(&c, WINDOW / 2);
	assert_int_equal(credit_grant(&c, WINDOW, WINDOW / 2), 0);
	/* A little is not worth a message. */
	assert_int_equal(credit_grant(&c, WINDOW, WINDOW / 4 + 1), 0);
	assert_int_equal(credit_grant(&c, WINDOW, WINDOW / 4), WINDOW / 4);
}

/* The consensus worker sends a piece whole, and then counts its credit as negative. It sends nothing more until the
 * HTTP worker has made up for that. */
static void a_piece_larger_than_its_credit_is_made_up_for(void **state)
{
	struct credit c = { 0 };
	int64_t balance = credit_grant(&c, WINDOW, 0);

	(void)state;
	credit_spend(&c, 3 * WINDOW);
	balance -= 3 * (int64_t)WINDOW;
	/* The client reads it slowly. */
	for (size_t unsent = 3 * WINDOW; unsent >= WINDOW; unsent -= 1024) {
		balance += credit_grant(&c, WINDOW, unsent);
		assert_true(balance <= 0);
	}
	balance += credit_grant(&c, WINDOW, 0);
	assert_int_equal(balance, WINDOW);
}

static void all_in_flight_are_met(void **state)
{
	struct flights *t = flights_new(&accounts, 8);
	struct flight *f;
	size_t at = 0, met = 0;

	(void)state;
	for (int i = 0; i < 5; i++)
		flights_add(t, 0, 0);
	while ((f = flights_next(t, &at)) != NULL) {
		if (met++ % 2 == 0)
			flights_remove(t, f);
	}
	assert_int_equal(met, 5);
	assert_int_equal(flights_count(t), 2);
	for (at = met = 0; (f = flights_next(t, &at)) != NULL; met++)
		flights_remove(t, f);
	assert_int_equal(met, 2);
	flights_free(t);
}

static void limits_refuse_only_the_client_that_has_filled_them(void **state)
{
	struct flights *t = flights_new(&accounts, 128);
	struct flight *greedy = NULL, *modest;

	(void)state;
	for (int i = 0; i < 128; i++)
		greedy = flights_add(t, 0, 1);
	flight_keep(t, greedy, bytes_text(""), bytes_text("four"));
	assert_null(flights_add(t, 0, 1));
	assert_non_null(flights_add(t, 0, 2));
	assert_non_null(modest = flights_add(t, 0, 2));
	assert_null(flights_add(t, 0, 2));
	assert_int_equal(modest->account->shares[LIMIT_KEPT_REQUESTS].amount, 0);
	assert_int_equal(greedy->account->shares[LIMIT_KEPT_REQUESTS].amount, 4);
	flight_drop_kept(t, greedy);
	assert_int_equal(greedy->account->shares[LIMIT_KEPT_REQUESTS].amount, 0);
	for (uint64_t flow = 3; flow < 100; flow++)
		flights_add(t, 0, flow);
	assert_int_equal(flights_count(t), 128 + 16);
	flights_remove(t, modest);
	assert_non_null(flights_add(t, 0, 2));
	flights_free(t);
	assert_null(accounts.table);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(limits_refuse_only_the_client_that_has_filled_them),
		cmocka_unit_test(a_slot_is_reused_and_its_old_id_finds_nobody),
		cmocka_unit_test(what_is_kept_is_counted),
		cmocka_unit_test(a_full_table_refuses),
		cmocka_unit_test(credit_is_what_is_neither_owed_nor_unsent),
		cmocka_unit_test(a_piece_larger_than_its_credit_is_made_up_for),
		cmocka_unit_test(all_in_flight_are_met),
	};

	return cmocka_run_group_tests_name("http_flight", tests, NULL, NULL);
}
