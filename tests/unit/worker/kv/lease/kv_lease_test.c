/* Leases, their timers, and keys with a time to live. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_leases.h"
#include "worker/kv/lease/timers.h"

#define HOUR_MS (60 * 60 * 1000)

static enum err renew(uint64_t id)
{
	return read_step(STEP(RENEW, .lease = id));
}

static struct kv_lease told_lease(void)
{
	struct reader r = reader_of(drive_step(&d.result, 0).records);
	struct kv_lease lease;

	assert_true(kv_lease_get(&r, &lease));
	return lease;
}

/* Something ends in the millisecond after this time, and nothing before. */
static void expect_end_after(uint64_t ms)
{
	let_pass(ms);
	assert_int_equal(reap(), 0);
	let_pass(1);
	assert_int_equal(reap(), 1);
}

static void a_lease_ends_with_its_keys_at_one_revision(void **state)
{
	(void)state;
	lead(1);
	grant(7, 5000);
	assert_int_equal(d.result.revision, 1);
	attach(7, KV_PART_KEYS_MAX, 1);
	let_pass(4000);
	assert_int_equal(renew(7), ERR_OK);
	assert_int_equal(told_lease().left_ms, 5000);
	expect_end_after(5000);
	assert_int_equal(d.result.revision, 3);
	assert_int_equal(count_records(TABLE_KEYS) + count_records(TABLE_LEASES), 0);
	assert_int_equal(renew(7), ERR_NO_LEASE);
}

static void a_lease_begins_when_its_grant_is_answered(void **state)
{
	(void)state;
	lead(1);
	grant(7, 2000);
	kv_restart_written(d.kv, d.time_ms);
	grant(8, 2000);
	/* A long entry has followed the second grant in its turn of the lane. */
	let_pass(5000);
	kv_restart_written(d.kv, d.time_ms);
	assert_int_equal(reap(), 1);
	expect_end_after(2000);
}

static void a_put_under_no_lease_undoes_its_txn(void **state)
{
	(void)state;
	lead(1);
	kv_put_step(&steps, T("a"), NONE, NONE);
	assert_int_equal(write_step(STEP(PUT, .key = T("b"), .lease = 7)), ERR_NO_LEASE);
	assert_int_equal(count_records(TABLE_KEYS) + count_records(TABLE_LEASES), 0);
}

static void the_last_put_decides_how_a_key_ends(void **state)
{
	struct kv_record record;

	(void)state;
	lead(1);
	grant(7, 1000);
	grant(8, 9000);
	attach(7, 4, 1);
	drive_put(&d, "7/0", "permanent");
	write_step(STEP(PUT, .key = T("7/1"), .lease = 8));
	write_step(STEP(PUT, .key = T("7/2"), .ttl_ms = 2000));
	write_step((struct kv_step){ .kind = STEP_DELETE_RANGE, .key = T("7/3") });
	drive_put(&d, "7/3", "new");
	expect_end_after(1000);
	assert_int_equal(count_records(TABLE_KEYS), 4);
	assert_true(drive_get(&d, T("7/1"), &record));
	assert_int_equal(record.lease, 8);
	assert_int_equal(record.version, 2);
	drive_put(&d, "7/2", "permanent");
	expect_end_after(7999);
	assert_int_equal(count_records(TABLE_KEYS), 3);
	assert_int_equal(count_records(TABLE_LEASES), 0);
}

static void detached_keys_keep_their_values(void **state)
{
	struct kv_record record;

	(void)state;
	lead(1);
	write_step(STEP(GRANT, .lease = 7, .ttl_ms = 1000, .options = KV_DETACH));
	attach(7, 1, 30);
	expect_end_after(1000);
	assert_true(drive_get(&d, T("7/0"), &record));
	assert_int_equal(record.lease, 0);
	assert_int_equal(record.modify, 3);
	assert_int_equal(record.value.size, 30);
}

static void a_renewal_waits_for_a_proposed_end_until_the_term_changes(void **state)
{
	(void)state;
	lead(1);
	grant(7, 1000);
	let_pass(1001);
	assert_true(survey());
	buf_clear(&steps);
	assert_int_equal(renew(7), ERR_ENDING);
	lead(2);
	assert_int_equal(renew(7), ERR_OK);
	let_pass(900);
	lead(3);
	expect_end_after(1000);
}

static void an_end_does_not_hit_a_new_lease_of_the_same_id(void **state)
{
	struct buf end;

	(void)state;
	lead(1);
	grant(7, 1000);
	let_pass(1001);
	survey();
	end = steps;
	steps = (struct buf){ 0 };
	assert_int_equal(write_step(STEP(GRANT, .lease = 7, .ttl_ms = 1000)), ERR_LEASE_EXISTS);
	write_step(STEP(REVOKE, .lease = 7));
	grant(7, 1000);
	drive_write(&d, NONE, NULL, &end, NULL);
	assert_int_equal(renew(7), ERR_OK);
	buf_free(&end);
}

static void a_long_lease_keeps_its_bound_under_new_leaders(void **state)
{
	(void)state;
	lead(1);
	grant(7, HOUR_MS);
	let_pass(1000);
	assert_int_equal(renew(7), ERR_NEEDS_ENTRY);
	write_step(STEP(RENEW, .lease = 7));
	let_pass(KV_LONG_LEASE_SLACK_MS);
	assert_int_equal(renew(7), ERR_OK);
	let_pass(HOUR_MS / 2);
	lead(2);
	expect_end_after(HOUR_MS / 2);
}

static void a_large_lease_is_over_with_its_first_part(void **state)
{
	(void)state;
	lead_at_level(1, LEVEL_OF_PARTS);
	grant(7, 9000);
	attach(7, 2500, 1);
	write_step(STEP(REVOKE, .lease = 7));
	assert_true(drive_step(&d.result, 0).more);
	assert_int_equal(count_records(TABLE_KEYS), 1500);
	assert_int_equal(renew(7), ERR_NO_LEASE);
	assert_int_equal(write_step(STEP(PUT, .key = T("k"), .lease = 7)), ERR_NO_LEASE);
	lead_at_level(2, LEVEL_OF_PARTS);
	assert_int_equal(reap(), 2);
	grant(8, 1000);
	attach(8, 17, 1024 * 1024);
	let_pass(1001);
	assert_int_equal(reap(), 2);
	assert_int_equal(count_records(TABLE_KEYS) + count_records(TABLE_LEASES), 0);
}

static void a_full_entry_splits_no_small_lease(void **state)
{
	(void)state;
	lead(1);
	for (uint64_t id = 1; id <= 3; id++) {
		grant(id, 1000);
		attach(id, 600, 1);
	}
	let_pass(1001);
	survey();
	write_steps();
	assert_int_equal(count_records(TABLE_KEYS), 600);
	assert_int_equal(reap(), 1);
}

static void a_new_leader_finds_all_of_many_leases(void **state)
{
	(void)state;
	lead(1);
	for (int i = 0; i < 2100; i++)
		grant(0, 1000);
	lead(2);
	let_pass(1001);
	assert_in_range(reap(), 2, 30);
	assert_int_equal(count_records(TABLE_LEASES), 0);
}

static void pages_leave_out_ended_leases(void **state)
{
	(void)state;
	lead_at_level(1, LEVEL_OF_PARTS);
	for (uint64_t id = 255; id <= 257; id++)
		grant(id, 9000);
	attach(255, KV_PART_KEYS_MAX + 1, 1);
	read_step(STEP(GET_LEASE, .lease = 255, .after = T("255/997"), .limit = 1));
	assert_true(drive_step(&d.result, 0).more);
	read_step(STEP(GET_LEASE, .lease = 255, .after = T("255/997")));
	assert_int_equal(drive_step(&d.result, 0).count, 2);
	write_step(STEP(REVOKE, .lease = 255));
	let_pass(2000);
	read_step(STEP(LIST_LEASES, .limit = 1));
	assert_int_equal(drive_step(&d.result, 0).count, 0);
	read_step(STEP(LIST_LEASES, .lease = told_lease().id, .limit = 1));
	assert_int_equal(told_lease().id, 256);
	assert_int_equal(told_lease().left_ms, 7000);
	assert_true(drive_step(&d.result, 0).more);
}

static void a_deadline_is_judged_in_apply_and_outlasts_leaders(void **state)
{
	(void)state;
	lead(1);
	write_step(STEP(PUT, .key = T("k"), .ttl_ms = 3000));
	let_pass(3000);
	lead(2);
	write_step((struct kv_step){ .kind = STEP_EXPIRE });
	assert_int_equal(count_records(TABLE_KEYS), 1);
	expect_end_after(0);
	assert_int_equal(count_records(TABLE_KEYS) + count_records(TABLE_LEASES), 0);
}

static void a_refresh_makes_no_revision(void **state)
{
	(void)state;
	lead(1);
	write_step(STEP(PUT, .key = T("k"), .ttl_ms = 1000));
	write_step(STEP(REFRESH, .key = T("k"), .ttl_ms = 5000));
	assert_int_equal(d.result.revision, 2);
	write_step(STEP(REFRESH, .key = T("none"), .ttl_ms = 1000));
	assert_int_equal(drive_step(&d.result, 0).count, 0);
	let_pass(500);
	read_step((struct kv_step){ .kind = STEP_TIME_LEFT, .key = T("k") });
	assert_int_equal(drive_step(&d.result, 0).count, 4500);
	expect_end_after(4500);
}

static void a_sequential_key_is_named_by_its_revision(void **state)
{
	struct kv_record record;

	(void)state;
	lead(1);
	write_step(STEP(PUT, .key = T("q/"), .options = KV_SEQUENTIAL, .ttl_ms = 1000));
	assert_true(drive_get(&d, T("q/00000000000000000002"), &record));
	expect_end_after(1000);
	assert_int_equal(count_records(TABLE_KEYS), 0);
}

static void impossible_steps_are_refused(void **state)
{
	const struct kv_step bad[] = {
		STEP(GRANT, .lease = 1),
		STEP(GRANT, .ttl_ms = 999),
		STEP(GRANT, .ttl_ms = KV_GRANT_TTL_MS_MAX + 1),
		STEP(PUT, .key = T("k"), .lease = 1, .ttl_ms = 1000),
		STEP(PUT, .key = T("k"), .options = KV_DETACH),
		STEP(GET_LEASE, .lease = 1),
		STEP(UNLOCK, .key = T("l")),
		STEP(LOCK, .lease = 1),
	};

	(void)state;
	lead(1);
	for (size_t i = 0; i < countof(bad); i++)
		assert_int_equal(write_step(bad[i]), ERR_BAD_REQUEST);
	grant(7, 1000);
	assert_int_equal(kv_txn_level(buf_bytes(&d.txn), true, 0, FEATURE_LEVEL_MOST), FEATURE_LEVEL_LEASES);
	grant(KV_LEASE_ID_MAX + 1, 1000);
	assert_int_equal(
	    kv_txn_level(buf_bytes(&d.txn), true, 0, FEATURE_LEVEL_MOST), FEATURE_LEVEL_NEGATIVE_LEASES);
}

/* The hash covers the keys and records of all kinds of rows, and the id that apply chooses. */
static void rows_look_as_ever(void **state)
{
	struct kv_hash before;

	(void)state;
	lead_at_level(1, FEATURE_LEVEL_BYLINES - 1);
	before = kv_meta(d.kv)->hash;
	grant(0, HOUR_MS);
	grant(7, 1000);
	attach(7, 1, 1);
	write_step(STEP(PUT, .key = T("k"), .ttl_ms = 1000));
	write_step(STEP(LOCK, .key = T("a"), .value = T("v"), .lease = 7));
	write_step(STEP(LOCK, .key = T("b"), .lease = 8, .ttl_ms = 1000, .delay_ms = 9));
	write_step(STEP(REVOKE, .lease = 8, .options = KV_UNCLEAN));
	write_step(
	    STEP(LOCK, .key = T("b"), .value = T("w"), .lease = 7, .number = 3, .wait_ms = 4, .delay_ms = 5));
	assert_int_equal(kv_meta(d.kv)->hash.low - before.low, 0x9759c9db58fab25);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_lease_ends_with_its_keys_at_one_revision),
		TEST(a_lease_begins_when_its_grant_is_answered),
		TEST(a_put_under_no_lease_undoes_its_txn),
		TEST(the_last_put_decides_how_a_key_ends),
		TEST(detached_keys_keep_their_values),
		TEST(a_renewal_waits_for_a_proposed_end_until_the_term_changes),
		TEST(an_end_does_not_hit_a_new_lease_of_the_same_id),
		TEST(a_long_lease_keeps_its_bound_under_new_leaders),
		TEST(a_large_lease_is_over_with_its_first_part),
		TEST(a_full_entry_splits_no_small_lease),
		TEST(a_new_leader_finds_all_of_many_leases),
		TEST(pages_leave_out_ended_leases),
		TEST(a_deadline_is_judged_in_apply_and_outlasts_leaders),
		TEST(a_refresh_makes_no_revision),
		TEST(a_sequential_key_is_named_by_its_revision),
		TEST(impossible_steps_are_refused),
		TEST(rows_look_as_ever),
	};

	return cmocka_run_group_tests_name("kv_lease", tests, NULL, NULL);
}
