/* Locks, their waiters, fences and events. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_leases.h"

static struct kv_lock look(uint64_t lease)
{
	struct kv_lock lock;
	struct reader r;

	assert_int_equal(read_step(STEP(GET_LOCK, .key = T("l"), .lease = lease)), ERR_OK);
	r = reader_of(drive_step(&d.result, 0).records);
	assert_true(kv_lock_get(&r, &lock));
	return lock;
}

/* The ticket is 1. */
static void ask(uint64_t lease, uint64_t ttl_ms)
{
	assert_int_equal(write_step(STEP(LOCK, .key = T("l"), .lease = lease, .ttl_ms = ttl_ms, .number = 1,
			     .wait_ms = 30000)),
	    ERR_OK);
}

static enum err unlock(uint64_t token)
{
	return write_step(STEP(UNLOCK, .key = T("l"), .number = token));
}

static void withdraw(uint64_t lease, uint64_t ticket)
{
	write_step(STEP(WITHDRAW, .key = T("l"), .lease = lease, .number = ticket, .options = KV_ABANDON));
}

static enum err guarded_put(enum kv_guard_kind kind, uint64_t token)
{
	kv_guard(&guards, kind, T("l"), token);
	kv_put_step(&steps, T("then"), NONE, NONE);
	kv_put_step(&otherwise, T("else"), NONE, NONE);
	return (enum err)drive_write(&d, NONE, &guards, &steps, &otherwise)->error;
}

/* Each event as revision:lease. */
static void expect_events(uint8_t flags, const char *expected)
{
	struct buf keys = { 0 }, watch = { 0 }, text = { 0 };
	struct watch_event event;
	struct kv_events piece;
	struct reader r;

	kv_keys_put(&keys, &(struct kv_keys){ .key = T("l") });
	kv_watch_put(&watch,
	    &(struct kv_watch){
		.revision = 1, .flags = flags | WATCH_PUTS | WATCH_DELETES, .keys = buf_bytes(&keys) });
	read_step((struct kv_step){ .kind = STEP_EVENTS, .value = buf_bytes(&watch), .limit = 9999 });
	r = reader_of(drive_step(&d.result, 0).records);
	kv_events_get(&r, &piece);
	while (kv_events_next(&piece, &event))
		buf_printf(&text, "%d:%d ", (int)event.record.modify, (int)event.record.lease);
	assert_string_equal(buf_text(&text), expected);
	buf_free(&keys);
	buf_free(&watch);
	buf_free(&text);
}

static void waiters_get_the_lock_in_their_order(void **state)
{
	const uint64_t leases[] = { 5, 9, 2, 7 };

	(void)state;
	lead(1);
	for (size_t i = 0; i < 4; i++)
		ask(leases[i], 1000);
	ask(9, 1000);
	assert_int_equal(look(9).place, 1);
	assert_int_equal(look(7).place, 3);
	for (size_t i = 0; i < 4; i++) {
		assert_int_equal(look(0).lease, leases[i]);
		assert_int_equal(unlock(i + 1), ERR_NOT_HOLDER);
		assert_int_equal(d.result.present, i + 2);
		assert_int_equal(unlock(i + 2), ERR_OK);
	}
	assert_int_equal(count_records(TABLE_LOCKS) + count_records(TABLE_LEASES), 0);
}

static void a_try_leaves_nothing_behind(void **state)
{
	(void)state;
	lead(1);
	ask(1, 1000);
	write_step(STEP(LOCK, .key = T("l"), .lease = 2, .ttl_ms = 1000));
	assert_int_equal(drive_step(&d.result, 0).count + kv_changes_count(d.changes), 0);
}

static void a_failed_fence_runs_no_branch(void **state)
{
	(void)state;
	lead(1);
	ask(1, 1000);
	ask(2, 5000);
	let_pass(1001);
	reap();
	kv_guard(&guards, GUARD_EXISTS, T("none"), 0);
	assert_int_equal(guarded_put(GUARD_FENCE, 2), ERR_FENCE);
	assert_int_equal(d.result.present, 3);
	assert_int_equal(count_records(TABLE_KEYS), 0);
	guarded_put(GUARD_LOCK, 2);
	assert_true(d.result.otherwise);
	guarded_put(GUARD_FENCE, 3);
	assert_int_equal(count_records(TABLE_KEYS), 2);
}

static void one_revision_grants_a_lock_once(void **state)
{
	(void)state;
	lead(1);
	ask(1, 1000);
	ask(2, 1000);
	ask(3, 5000);
	kv_step_put(&steps, &STEP(REVOKE, .lease = 1));
	kv_step_put(&steps, &STEP(REVOKE, .lease = 2));
	ask(4, 1000);
	expect_events(WATCH_LOCKS, "2:1 3:0 3:3 ");
	kv_step_put(&steps, &STEP(LOCK, .key = T("m"), .lease = 3));
	assert_int_equal(write_step(STEP(LOCK, .key = T("m"), .lease = 4)), ERR_BAD_REQUEST);
}

static void a_key_and_a_lock_may_have_one_name(void **state)
{
	(void)state;
	lead(1);
	ask(1, 1000);
	write_step(STEP(PUT, .key = T("l"), .lease = 1));
	write_step(STEP(PROCLAIM, .key = T("l"), .number = 2, .value = T("new")));
	assert_true(bytes_equal(look(0).value, T("new")));
	assert_int_equal(unlock(2), ERR_OK);
	expect_events(WATCH_LOCKS, "2:1 4:1 5:0 ");
	expect_events(0, "3:1 5:0 ");
	read_step((struct kv_step){ .kind = STEP_COUNT, .flags = KV_REVISION, .revision = 2 });
	assert_int_equal(drive_step(&d.result, 0).count, 0);
}

static void an_own_lease_is_short_until_the_grant_is_confirmed(void **state)
{
	(void)state;
	lead(1);
	ask(1, 60000);
	ask(2, 60000);
	let_pass(KV_WAITING_TTL_MS_MAX);
	ask(3, 60000);
	let_pass(1000);
	reap();
	unlock(2);
	look(3);
	assert_int_equal(drive_step(&d.result, 0).count, 0);
	write_step(STEP(WITHDRAW, .key = T("l"), .lease = 3, .number = 1));
	assert_int_equal(drive_step(&d.result, 0).count, 1);
	let_pass(60000);
	reap();
	assert_int_equal(look(0).lease, 3);
}

static void a_waiter_of_a_dead_node_loses_its_grant_within_seconds(void **state)
{
	(void)state;
	lead(1);
	ask(1, 60000);
	ask(2, 60000);
	let_pass(3000);
	ask(3, 60000);
	unlock(2);
	assert_int_equal(look(0).lease, 2);
	withdraw(2, 99);
	let_pass(KV_WAITING_TTL_MS_MAX - 3000 + 1);
	reap();
	assert_int_equal(look(0).lease, 3);
	/* A new leader knows it too. */
	lead(2);
	let_pass(KV_WAITING_TTL_MS_MAX + 1);
	reap();
	assert_int_equal(look(0).token, 0);
}

static void below_its_level_a_grant_needs_no_confirmation(void **state)
{
	(void)state;
	drive_raise(&d, FEATURE_LEVEL_CONFIRMED_GRANTS - 1);
	ask(1, 60000);
	ask(2, 60000);
	unlock(2);
	look(2);
	assert_int_equal(drive_step(&d.result, 0).count, 1);
}

static void a_waiter_ends_with_its_wait_although_its_lease_lives(void **state)
{
	(void)state;
	lead(1);
	ask(1, 60000);
	grant(2, 60000);
	ask(2, 0);
	let_pass(30001);
	reap();
	assert_int_equal(look(2).waiters, 0);
	assert_int_equal(read_step(STEP(RENEW, .lease = 2)), ERR_OK);
}

static void a_withdrawal_needs_the_last_ticket_and_releases_only_an_own_lease(void **state)
{
	(void)state;
	lead(1);
	ask(1, 1000);
	grant(2, 1000);
	ask(2, 0);
	write_step(STEP(LOCK, .key = T("l"), .lease = 2, .number = 5, .wait_ms = 1000));
	withdraw(2, 1);
	assert_int_equal(look(2).place, 1);
	withdraw(1, 1);
	withdraw(2, 5);
	assert_int_equal(look(0).lease, 2);
}

static void only_an_unclean_end_delays_the_lock(void **state)
{
	(void)state;
	lead(1);
	for (uint64_t id = 1; id <= 2; id++)
		write_step(
		    STEP(LOCK, .key = T("l"), .lease = id, .ttl_ms = 1000, .wait_ms = 1, .delay_ms = 2000));
	write_step(STEP(REVOKE, .lease = 1));
	assert_int_equal(look(0).lease, 2);
	let_pass(1001);
	reap();
	ask(3, 5000);
	let_pass(2000);
	reap();
	assert_true(look(0).delayed);
	let_pass(1);
	reap();
	assert_int_equal(look(0).lease, 3);
}

static void a_large_lease_loses_its_lock_last_and_gets_no_other(void **state)
{
	(void)state;
	lead_at_level(1, LEVEL_OF_PARTS);
	for (uint64_t id = 1; id <= 3; id++)
		ask(id, 5000);
	attach(1, KV_PART_KEYS_MAX + 1, 1);
	attach(2, KV_PART_KEYS_MAX + 1, 1);
	write_step(STEP(REVOKE, .lease = 1));
	write_step(STEP(REVOKE, .lease = 2));
	assert_int_equal(look(0).lease, 1);
	unlock(2);
	assert_int_equal(look(0).lease, 3);
}

static void a_restore_releases_locks_and_restarts_leases(void **state)
{
	(void)state;
	lead(1);
	grant(1, KV_LONG_LEASE_MS);
	ask(1, 0);
	let_pass(KV_LONG_LEASE_MS - 1);
	ask(2, 1000);
	assert_int_equal(kv_move(d.kv, 1, 1000, T("members"), FEATURE_LEVEL_MOST), ERR_OK);
	drive_reopen(&d);
	lead(2);
	assert_int_equal(look(0).token, 0);
	assert_int_equal(read_step(STEP(RENEW, .lease = 2)), ERR_NO_LEASE);
	let_pass(KV_LONG_LEASE_MS);
	reap();
	ask(1, 0);
	assert_true(look(0).token > 900);
	drive_check_hash(&d);
}

static void the_line_has_a_limit(void **state)
{
	(void)state;
	lead(1);
	for (uint64_t id = 1; id <= KV_WAITERS_MAX + 1; id++)
		ask(id, 1000);
	assert_int_equal(
	    write_step(STEP(LOCK, .key = T("l"), .lease = KV_LEASE_ID_MAX, .ttl_ms = 1000, .wait_ms = 1)),
	    ERR_TOO_LARGE);
	assert_int_equal(d.result.failed_guard, BOUND_WAITERS);
}

static void an_entry_cannot_list_locks(void **state)
{
	(void)state;
	assert_int_equal(read_step((struct kv_step){ .kind = STEP_LIST_LOCKS }), ERR_OK);
	assert_int_equal(write_step((struct kv_step){ .kind = STEP_LIST_LOCKS }), ERR_BAD_REQUEST);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(waiters_get_the_lock_in_their_order),
		TEST(a_try_leaves_nothing_behind),
		TEST(a_failed_fence_runs_no_branch),
		TEST(one_revision_grants_a_lock_once),
		TEST(a_key_and_a_lock_may_have_one_name),
		TEST(an_own_lease_is_short_until_the_grant_is_confirmed),
		TEST(a_waiter_of_a_dead_node_loses_its_grant_within_seconds),
		TEST(below_its_level_a_grant_needs_no_confirmation),
		TEST(a_waiter_ends_with_its_wait_although_its_lease_lives),
		TEST(a_withdrawal_needs_the_last_ticket_and_releases_only_an_own_lease),
		TEST(only_an_unclean_end_delays_the_lock),
		TEST(a_large_lease_loses_its_lock_last_and_gets_no_other),
		TEST(a_restore_releases_locks_and_restarts_leases),
		TEST(the_line_has_a_limit),
		TEST(an_entry_cannot_list_locks),
	};

	return cmocka_run_group_tests_name("kv_lock", tests, NULL, NULL);
}
