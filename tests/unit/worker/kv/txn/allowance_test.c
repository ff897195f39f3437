/* What a write may cost, and how much of what ends at one time shares a revision. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_leases.h"
#include "worker/kv/txn/allowance.h"

#define MIB ((size_t)1024 * 1024)

static struct allowance_estimate estimate_steps(void)
{
	struct allowance_estimate estimate;
	struct buf txn = { 0 };

	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps), .otherwise = buf_bytes(&otherwise) });
	estimate = allowance_estimate(buf_bytes(&txn));
	buf_free(&txn);
	return estimate;
}

/* As a first attempt does. */
static enum err write_as_estimated(struct kv_step s, const char *token)
{
	enum err e;

	kv_step_put(&steps, &s);
	d.allowance = estimate_steps().bytes;
	e = (enum err)drive_write(&d, T(token), &guards, &steps, &otherwise)->error;
	d.allowance = 0;
	return e;
}

static void a_write_beyond_its_allowance_changes_nothing_and_names_its_cost(void **state)
{
	const struct kv_step keep = STEP(PUT, .key = T("7/0"), .options = KV_KEEP_VALUE);
	struct kv_meta before;
	uint64_t cost;

	(void)state;
	lead(1);
	grant(7, 1000);
	attach(7, 1, MIB);
	before = *kv_meta(d.kv);
	assert_int_equal(write_as_estimated(keep, "token"), ERR_ALLOWANCE);
	cost = allowance_exceeded(buf_bytes(&d.out));
	assert_in_range(cost, MIB, MIB + 8192);
	assert_int_equal(d.result.revision, before.revision);
	assert_memory_equal(&kv_meta(d.kv)->hash, &before.hash, sizeof(before.hash));
	/* The token has not remembered the refusal. */
	for (d.allowance = cost - 1; d.allowance <= cost; d.allowance++) {
		kv_step_put(&steps, &keep);
		drive_write(&d, T("token"), &guards, &steps, &otherwise);
		assert_int_equal(d.result.error, d.allowance < cost ? ERR_ALLOWANCE : ERR_OK);
	}
	assert_false(d.result.replayed);
	assert_int_equal(allowance_exceeded(buf_bytes(&d.out)), 0);
}

static void ordinary_writes_need_one_attempt(void **state)
{
	static uint8_t value[MIB];

	(void)state;
	lead(1);
	for (int round = 0; round < 2; round++) {
		assert_int_equal(write_as_estimated(STEP(GRANT, .lease = 7, .ttl_ms = 5000), ""), ERR_OK);
		assert_int_equal(
		    write_as_estimated(STEP(PUT, .key = T("a"), .value = bytes_of(value, MIB)), ""), ERR_OK);
		assert_int_equal(
		    write_as_estimated(STEP(PUT, .key = T("a"), .ttl_ms = 5000), round ? "t" : "u"), ERR_OK);
		assert_int_equal(write_as_estimated(STEP(PUT, .key = T("b"), .lease = 7), ""), ERR_OK);
		assert_int_equal(
		    write_as_estimated((struct kv_step){ .kind = STEP_DELETE, .key = T("a") }, ""), ERR_OK);
		assert_int_equal(write_as_estimated(STEP(REVOKE, .lease = 7), ""), ERR_OK);
	}
}

static void an_allowance_is_unknown_below_its_level(void **state)
{
	(void)state;
	lead_at_level(1, FEATURE_LEVEL_ALLOWANCES - 1);
	assert_int_equal(write_as_estimated(STEP(PUT, .key = T("a")), ""), ERR_BAD_REQUEST);
}

static void only_a_txn_that_adds_nothing_may_use_the_reserve(void **state)
{
	static const enum kv_step_kind removing[] = { STEP_DELETE, STEP_DELETE_RANGE, STEP_DELETE_IF,
		STEP_REVOKE, STEP_EXPIRE, STEP_COMPACT, STEP_UNLOCK, STEP_WITHDRAW, STEP_DELETE_PRINCIPAL,
		STEP_RENEW, STEP_REFRESH, STEP_GET };
	static const enum kv_step_kind adding[] = { STEP_PUT, STEP_SET, STEP_GRANT, STEP_LOCK, STEP_PROCLAIM,
		STEP_OPEN_SESSION, STEP_PUT_PRINCIPAL };

	(void)state;
	for (size_t i = 0; i < countof(removing); i++)
		kv_step_put(&steps, &(struct kv_step){ .kind = (uint8_t)removing[i] });
	assert_false(estimate_steps().adds);
	for (size_t i = 0; i < countof(adding); i++) {
		buf_clear(&otherwise);
		kv_step_put(&otherwise, &(struct kv_step){ .kind = (uint8_t)adding[i] });
		assert_true(estimate_steps().adds);
	}
}

static void a_small_delete_must_fit_too(void **state)
{
	const struct kv_step all = { .kind = STEP_DELETE_RANGE, .key = T("7/") };

	(void)state;
	lead(1);
	grant(7, 1000);
	attach(7, 100, 1);
	d.room = 10000;
	assert_int_equal(write_step(all), ERR_TOO_LARGE);
	assert_int_equal(d.result.failed_guard, BOUND_DELETE_ROOM);
	d.room = 0;
	assert_int_equal(write_step(all), ERR_OK);
}

/* Applies the ends that are due. Returns the most keys that one entry has deleted. */
static uint64_t largest_end(void)
{
	uint64_t most = 0;

	while (survey()) {
		uint64_t before = count_records(TABLE_KEYS);

		assert_int_equal(write_steps()->error, ERR_OK);
		if (before - count_records(TABLE_KEYS) > most)
			most = before - count_records(TABLE_KEYS);
	}
	assert_int_equal(count_records(TABLE_KEYS), 0);
	return most;
}

static void leases_share_a_revision_only_while_it_stays_small(void **state)
{
	(void)state;
	for (unsigned level = FEATURE_LEVEL_SMALL_EXPIRY - 1; level <= FEATURE_LEVEL_SMALL_EXPIRY; level++) {
		lead_at_level(1, level);
		for (uint64_t id = 1; id <= 40; id++) {
			grant(id, 1000);
			attach(id, 1, MIB / 8);
		}
		let_pass(2000);
		assert_int_equal(largest_end(), level < FEATURE_LEVEL_SMALL_EXPIRY ? 40 : 7);
	}
}

static void a_large_lease_ends_alone_and_whole(void **state)
{
	(void)state;
	lead(1);
	for (uint64_t id = 1; id <= 3; id++) {
		grant(id, 1000);
		attach(id, id == 2 ? 3 : 1, id == 2 ? MIB : 1);
	}
	let_pass(2000);
	assert_int_equal(largest_end(), 3);
}

static void times_to_live_end_in_small_revisions_too(void **state)
{
	static uint8_t value[MIB / 8];
	char key[16];

	(void)state;
	lead(1);
	for (int i = 0; i < 40; i++) {
		(void)snprintf(key, sizeof(key), "%d", i);
		write_step(STEP(PUT, .key = T(key), .value = bytes_of(value, sizeof(value)), .ttl_ms = 1000));
	}
	let_pass(2000);
	assert_int_equal(largest_end(), 8);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_write_beyond_its_allowance_changes_nothing_and_names_its_cost),
		TEST(ordinary_writes_need_one_attempt),
		TEST(an_allowance_is_unknown_below_its_level),
		TEST(only_a_txn_that_adds_nothing_may_use_the_reserve),
		TEST(a_small_delete_must_fit_too),
		TEST(leases_share_a_revision_only_while_it_stays_small),
		TEST(a_large_lease_ends_alone_and_whole),
		TEST(times_to_live_end_in_small_revisions_too),
	};

	return cmocka_run_group_tests_name("allowance", tests, NULL, NULL);
}
