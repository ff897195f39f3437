/* links: worker/http_worker/flight.c common/member.c common/addr.c worker/api/operation.c worker/api/meaning.c worker/http/message.c common/text.c worker/kv/op.c common/clock.c common/wire.c common/quantity.c common/unicode.c common/encoding.c common/escape.c common/addr_input.c common/buf.c common/mem.c */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "worker/http_worker/flight.h"

static void a_slot_is_reused_and_its_old_id_finds_nobody(void **state)
{
	struct flights *t = flights_new(2);
	struct flight *first = flights_add(t), *second;
	uint64_t old = first->id;

	(void)state;
	assert_ptr_equal(flights_find(t, old), first);
	flights_remove(t, first);
	assert_null(flights_find(t, old));
	second = flights_add(t);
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
	struct flights *t = flights_new(2);
	struct flight *a = flights_add(t), *b = flights_add(t);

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

static void credit_is_what_is_neither_owed_nor_unsent(void **state)
{
	struct flights *t = flights_new(1);
	struct flight *f = flights_add(t);

	(void)state;
	assert_int_equal(flight_credit(f, FLIGHT_WINDOW_BYTES, 0), FLIGHT_WINDOW_BYTES);
	assert_int_equal(flight_credit(f, FLIGHT_WINDOW_BYTES, 0), 0);
	/* What came waits for the client: there is no room yet. */
	flight_received(f, FLIGHT_WINDOW_BYTES / 2);
	assert_int_equal(flight_credit(f, FLIGHT_WINDOW_BYTES, FLIGHT_WINDOW_BYTES / 2), 0);
	/* A little is not worth a message. */
	assert_int_equal(flight_credit(f, FLIGHT_WINDOW_BYTES, FLIGHT_WINDOW_BYTES / 4 + 1), 0);
	assert_int_equal(
	    flight_credit(f, FLIGHT_WINDOW_BYTES, FLIGHT_WINDOW_BYTES / 4), FLIGHT_WINDOW_BYTES / 4);
	flights_free(t);
}

/* The consensus worker sends a piece whole, and then counts its credit as negative. It sends nothing more until the
 * HTTP worker has made up for that. */
static void a_piece_larger_than_its_credit_is_made_up_for(void **state)
{
	struct flights *t = flights_new(1);
	struct flight *f = flights_add(t);
	int64_t balance = flight_credit(f, FLIGHT_WINDOW_BYTES, 0);

	(void)state;
	flight_received(f, 3 * FLIGHT_WINDOW_BYTES);
	balance -= 3 * (int64_t)FLIGHT_WINDOW_BYTES;
	/* The client reads it slowly. */
	for (size_t unsent = 3 * FLIGHT_WINDOW_BYTES; unsent >= FLIGHT_WINDOW_BYTES; unsent -= 1024) {
		balance += flight_credit(f, FLIGHT_WINDOW_BYTES, unsent);
		assert_true(balance <= 0);
	}
	balance += flight_credit(f, FLIGHT_WINDOW_BYTES, 0);
	assert_int_equal(balance, FLIGHT_WINDOW_BYTES);
	flights_free(t);
}

static void all_in_flight_are_met(void **state)
{
	struct flights *t = flights_new(8);
	struct flight *f;
	size_t at = 0, met = 0;

	(void)state;
	for (int i = 0; i < 5; i++)
		flights_add(t);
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_slot_is_reused_and_its_old_id_finds_nobody),
		cmocka_unit_test(what_is_kept_is_counted),
		cmocka_unit_test(credit_is_what_is_neither_owed_nor_unsent),
		cmocka_unit_test(a_piece_larger_than_its_credit_is_made_up_for),
		cmocka_unit_test(all_in_flight_are_met),
	};

	return cmocka_run_group_tests_name("http_flight", tests, NULL, NULL);
}
