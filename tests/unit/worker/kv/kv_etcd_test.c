#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_leases.h"

/* What FEATURE_LEVEL_ETCD adds, at its limits. kv_model_test.c has the ordinary cases. */

#define MIB ((size_t)1 << 20)

static void add_select(const char *prefix, struct kv_selection selection, uint32_t limit)
{
	struct buf encoded = { 0 };

	kv_selection_put(&encoded, &selection);
	kv_step_put(&steps,
	    &(struct kv_step){
		.kind = STEP_SELECT, .key = T(prefix), .value = buf_bytes(&encoded), .limit = limit });
	buf_free(&encoded);
}

/* Puts keys under lease 7, in entries that are not too long. */
static void attach_many(unsigned count)
{
	char key[32];

	for (unsigned i = 0; i < count; i++) {
		snprintf(key, sizeof(key), "k/%06u", i);
		kv_step_put(&steps, &STEP(PUT, .key = T(key), .lease = 7));
		if (i % KV_TXN_STEPS_MAX == KV_TXN_STEPS_MAX - 1 || i == count - 1)
			assert_int_equal(write_steps()->error, ERR_OK);
	}
}

static enum err write_nested(unsigned depth)
{
	struct buf inner = { 0 };

	put("deep", "x");
	while (--depth > 0) {
		drive_nest(&inner, &guards, &steps);
		buf_append(&steps, buf_bytes(&inner));
		buf_clear(&inner);
	}
	buf_free(&inner);
	return (enum err)write_steps()->error;
}

static void the_level_before_behaves_as_it_did(void **state)
{
	(void)state;
	drive_raise(&d, FEATURE_LEVEL_ETCD - 1);
	grant(7, 1000);
	attach_many(KV_PART_KEYS_MAX + 1);
	add_select("k/", (struct kv_selection){ 0 }, 1);
	assert_int_equal(write_steps()->error, ERR_BAD_REQUEST);
	assert_int_equal(
	    write_step(STEP(PUT, .key = T("k/000000"), .options = KV_KEEP_VALUE)), ERR_BAD_REQUEST);
	assert_int_equal(write_step(STEP(GRANT, .ttl_ms = KV_TTL_MS_MAX + 1)), ERR_BAD_REQUEST);
	assert_int_equal(write_nested(KV_SMALL_TXN_DEPTH_MAX + 1), ERR_TOO_LARGE);
	for (int i = 0; i < 2; i++) {
		write_step((struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = 2 });
		assert_false(drive_step(&d.result, 0).more);
	}
	write_step(STEP(REVOKE, .lease = 7));
	assert_int_equal(drive_step(&d.result, 0).count, KV_PART_KEYS_MAX);
}

static void a_repeated_compaction_says_so(void **state)
{
	static const struct {
		uint64_t revision;
		bool repeated;
	} cases[] = { { 2, false }, { 2, true }, { 1, true }, { 3, false } };

	(void)state;
	lead(1);
	drive_put(&d, "a", "1");
	drive_put(&d, "a", "2");
	for (size_t i = 0; i < countof(cases); i++) {
		write_step((struct kv_step){
		    .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = cases[i].revision });
		assert_int_equal(drive_step(&d.result, 0).more, cases[i].repeated);
	}
}

static void nesting_has_a_higher_limit(void **state)
{
	(void)state;
	lead(1);
	assert_int_equal(write_nested(KV_TXN_DEPTH_MAX + 1), ERR_TOO_LARGE);
	expect_held("deep", NULL);
	assert_int_equal(write_nested(KV_TXN_DEPTH_MAX), ERR_OK);
	expect_held("deep", "x");
}

static void a_kept_lease_or_deadline_still_ends_the_key(void **state)
{
	(void)state;
	lead(1);
	grant(7, 1000);
	write_step(STEP(PUT, .key = T("leased"), .lease = 7));
	write_step(STEP(PUT, .key = T("timed"), .ttl_ms = 1000));
	write_step(STEP(PUT, .key = T("freed"), .value = T("old"), .lease = 7));
	let_pass(900);
	write_step(STEP(PUT, .key = T("leased"), .value = T("new"), .options = KV_KEEP_LEASE));
	write_step(STEP(PUT, .key = T("timed"), .value = T("new"), .options = KV_KEEP_LEASE));
	write_step(STEP(PUT, .key = T("freed"), .options = KV_KEEP_VALUE));
	expect_held("leased", "new");
	expect_held("timed", "new");
	let_pass(101);
	reap();
	expect_held("freed", "old");
	assert_int_equal(count_records(TABLE_KEYS), 1);
	assert_int_equal(count_records(TABLE_LEASES), 0);
}

static void a_put_cannot_keep_what_it_brings(void **state)
{
	const struct kv_step wrong[] = {
		STEP(PUT, .key = T("k"), .options = KV_KEEP_VALUE, .value = T("v")),
		STEP(PUT, .key = T("k"), .options = KV_KEEP_VALUE, .content_type = T("text/plain")),
		STEP(PUT, .key = T("k"), .options = KV_KEEP_LEASE, .lease = 7),
		STEP(PUT, .key = T("k"), .options = KV_KEEP_LEASE, .ttl_ms = 1000),
		STEP(PUT, .key = T("k"), .options = KV_KEEP_LEASE | KV_SEQUENTIAL),
	};

	(void)state;
	lead(1);
	drive_put(&d, "k", "v");
	for (size_t i = 0; i < countof(wrong); i++)
		assert_int_equal(write_step(wrong[i]), ERR_BAD_REQUEST);
	add_select("k", (struct kv_selection){ .order = ORDER_VALUE + 1 }, 0);
	assert_int_equal(write_steps()->error, ERR_BAD_REQUEST);
}

static void kept_values_have_a_limit(void **state)
{
	(void)state;
	lead(1);
	grant(7, 1000);
	attach(7, 1, MIB);
	for (size_t extra = 0; extra <= 1; extra++) {
		for (size_t i = 0; i < KV_TXN_KEPT_BYTES_MAX / MIB + extra; i++)
			kv_step_put(&steps, &STEP(PUT, .key = T("7/0"), .options = KV_KEEP_VALUE));
		assert_int_equal(write_steps()->error, extra == 0 ? ERR_OK : ERR_TOO_LARGE);
	}
	assert_int_equal(d.result.failed_guard, BOUND_KEPT_BYTES);
}

static void a_selection_is_whole_or_refused(void **state)
{
	(void)state;
	lead(1);
	grant(7, 1000);
	attach(7, 5, MIB);
	put("new", "x");
	add_select("7/", (struct kv_selection){ 0 }, 0);
	assert_int_equal(write_steps()->error, ERR_TOO_LARGE);
	assert_int_equal(d.result.failed_guard, BOUND_RESULT);
	expect_held("new", NULL);
	/* More than a page, and only these values count. */
	add_select("7/", (struct kv_selection){ .order = ORDER_VALUE, .descending = 1 }, 3);
	assert_int_equal(write_steps()->error, ERR_OK);
	assert_string_equal(
	    drive_keys((struct kv_step_result){ .count = 3, .records = drive_step(&d.result, 0).records }),
	    "7/0 7/1 7/2");
	assert_int_equal(drive_step(&d.result, 0).count, 5);
	assert_true(drive_step(&d.result, 0).more);
}

static void a_large_lease_ends_at_one_revision_up_to_the_limit(void **state)
{
	(void)state;
	lead(1);
	grant(7, 1000);
	attach_many(KV_LEASE_KEYS_MAX + 2500);
	add_select("k/", (struct kv_selection){ .order = ORDER_MODIFY }, 1);
	assert_int_equal(write_steps()->error, ERR_TOO_LARGE);
	assert_int_equal(d.result.failed_guard, BOUND_VISITS);
	assert_int_equal(write_step(STEP(REVOKE, .lease = 7)), ERR_OK);
	assert_int_equal(drive_step(&d.result, 0).count, KV_LEASE_KEYS_MAX);
	assert_true(drive_step(&d.result, 0).more);
	assert_int_equal(reap(), 1);
	assert_int_equal(count_records(TABLE_KEYS) + count_records(TABLE_LEASES), 0);
}

static void without_room_on_the_disk_it_ends_in_small_deletes(void **state)
{
	(void)state;
	lead_at_level(1, FEATURE_LEVEL_ALLOWANCES - 1);
	grant(7, 1000);
	attach_many(KV_SMALL_DELETE_KEYS_MAX + 1);
	d.room = 1;
	assert_int_equal(write_step(STEP(REVOKE, .lease = 7)), ERR_OK);
	assert_int_equal(drive_step(&d.result, 0).count, KV_SMALL_DELETE_KEYS_MAX);
	assert_int_equal(reap(), 1);
	/* Later, even those may be too much. */
	drive_raise(&d, FEATURE_LEVEL_ALLOWANCES);
	grant(7, 1000);
	attach_many(2 * KV_PART_KEYS_MAX + 2);
	assert_int_equal(write_step(STEP(REVOKE, .lease = 7)), ERR_OK);
	assert_int_equal(drive_step(&d.result, 0).count, 1);
	/* This has room for about 300 keys. */
	d.room = (uint64_t)1024 * 1024;
	assert_int_equal(reap(), 7);
}

static void the_longest_lease_lives_that_long(void **state)
{
	(void)state;
	lead(1);
	grant(7, KV_GRANT_TTL_MS_MAX);
	let_pass(KV_GRANT_TTL_MS_MAX);
	assert_int_equal(reap(), 0);
	let_pass(1);
	assert_int_equal(reap(), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_level_before_behaves_as_it_did),
		TEST(a_repeated_compaction_says_so),
		TEST(nesting_has_a_higher_limit),
		TEST(a_kept_lease_or_deadline_still_ends_the_key),
		TEST(a_put_cannot_keep_what_it_brings),
		TEST(kept_values_have_a_limit),
		TEST(a_selection_is_whole_or_refused),
		TEST(a_large_lease_ends_at_one_revision_up_to_the_limit),
		TEST(without_room_on_the_disk_it_ends_in_small_deletes),
		TEST(the_longest_lease_lives_that_long),
	};

	return cmocka_run_group_tests_name("kv_etcd", tests, NULL, NULL);
}
