#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "worker/consensus/clients/rates.h"
#include "worker/kv/kv.h"

static struct rates rates;
static const uint8_t filler[5500];

static struct instant at(int64_t ms)
{
	return (struct instant){ span_ms(5000 + ms).ns };
}

static void limit(uint64_t requests, uint64_t bytes)
{
	rates_forget(&rates, 1);
	rates_set(&rates, 0, 0);
	rates_set(&rates, requests, bytes);
}

/* How many of 100 such requests pass at one moment. */
static unsigned passing(uint64_t principal, struct ipc_request q, int64_t ms)
{
	unsigned count = 0;

	for (int i = 0; i < 100; i++) {
		count += rates_take(&rates, principal, 1, &q, at(ms)).retry_s == 0;
		rates_cancel(&rates, 1, q.id);
	}
	return count;
}

static void a_bucket_holds_one_second_for_one_principal(void **state)
{
	const struct ipc_request q = { 0 };

	(void)state;
	limit(10, 0);
	assert_int_equal(passing(1, q, 0), 10);
	for (uint64_t other = 2; other < 300; other++)
		assert_int_equal(passing(other, q, 0), 10);
	assert_int_equal(passing(1, (struct ipc_request){ .open = 1 }, 0), 100);
	assert_int_equal(passing(1, (struct ipc_request){ .again = 1 }, 0), 100);
	assert_int_equal(passing(1, q, 300), 3);
	assert_int_equal(passing(1, q, 60000), 10);
}

static void a_large_request_passes_and_its_debt_spares_renewals(void **state)
{
	const struct ipc_request q = { .operation = { filler, sizeof(filler) } };
	struct buf step = { 0 }, txn = { 0 };

	(void)state;
	limit(10, 1000);
	assert_int_equal(passing(1, q, 0), 1);
	assert_int_equal(rates_take(&rates, 1, 1, &q, at(0)).retry_s, 5);
	kv_step_put(&step, &(struct kv_step){ .kind = STEP_RENEW, .flags = KV_EXTENDED, .lease = 7 });
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&step) });
	assert_int_equal(
	    passing(1, (struct ipc_request){ .kind = REQUEST_READ, .operation = buf_bytes(&txn) }, 0), 10);
	assert_int_equal(passing(1, q, 4500), 0);
	assert_int_equal(passing(1, q, 4501), 1);
	buf_free(&step);
	buf_free(&txn);
}

static void all_answers_of_a_stream_are_charged(void **state)
{
	const struct ipc_request q = { .id = 9, .kind = REQUEST_WATCH };
	struct ipc_answer a = { .id = 9, .more = 1, .result = { filler, 1200 } };

	(void)state;
	limit(0, 1000);
	assert_int_equal(rates_take(&rates, 1, 1, &q, at(0)).retry_s, 0);
	rates_answer(&rates, 2, &a, at(0));
	rates_answer(&rates, 1, &a, at(0));
	a.more = 0;
	rates_answer(&rates, 1, &a, at(0));
	assert_null(rates.payers);
	assert_int_equal(rates_take(&rates, 1, 1, &q, at(0)).retry_s, 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_bucket_holds_one_second_for_one_principal),
		cmocka_unit_test(a_large_request_passes_and_its_debt_spares_renewals),
		cmocka_unit_test(all_answers_of_a_stream_are_charged),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
