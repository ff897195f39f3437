/* Quotas in the state machine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_leases.h"
#include "tests/common/quota_recount.h"
#include "worker/kv/access/principals.h"
#include "worker/kv/quota/quota_use.h"
#include "worker/kv/txn/allowance.h"

#define PLAIN(name, ...) ((struct kv_step){ .kind = STEP_##name, __VA_ARGS__ })
#define ANY KV_UNLIMITED

static const uint8_t zeros[KV_VALUE_BYTES_MAX];

static enum err set_counting(const char *prefix, uint64_t max_bytes, uint64_t max_keys, uint32_t keys_at_once)
{
	struct buf value = { 0 };
	enum err e;

	kv_quota_put(&value, &(struct kv_quota){ .max_bytes = max_bytes, .max_keys = max_keys });
	e = write_step(PLAIN(SET_QUOTA, .key = T(prefix), .value = buf_bytes(&value), .limit = keys_at_once));
	buf_free(&value);
	return e;
}

static void set_quota(const char *prefix, uint64_t max_bytes, uint64_t max_keys)
{
	assert_int_equal(set_counting(prefix, max_bytes, max_keys, KV_QUOTA_COUNT_KEYS_MAX), ERR_OK);
}

static void count_as_leader(uint64_t state_bytes, uint32_t keys)
{
	assert_int_equal(write_step(STEP(COUNT_QUOTAS, .number = state_bytes, .limit = keys)), ERR_OK);
}

static enum err put_bytes(const char *key, size_t value_bytes)
{
	const enum err e = write_step(PLAIN(PUT, .key = T(key), .value = bytes_of(zeros, value_bytes)));

	assert_true(quota_use_is_recounted(d.kv));
	return e;
}

static void delete_key(const char *key)
{
	assert_int_equal(write_step(PLAIN(DELETE, .key = T(key))), ERR_OK);
	assert_true(quota_use_is_recounted(d.kv));
}

static void expect_use(size_t position, uint64_t bytes, uint64_t keys)
{
	assert_int_equal(kv_quota_at(d.kv, position).used_bytes, bytes);
	assert_int_equal(kv_quota_at(d.kv, position).used_keys, keys);
	assert_true(quota_use_is_recounted(d.kv));
}

/* Returns the reason as "cause prefix limit used growth"; valid until the next call. */
static const char *refusal_of(enum err e)
{
	static char text[256];
	struct reader reader;
	struct kv_quota_refusal why;

	assert_int_equal(e, ERR_QUOTA);
	assert_int_equal(d.result.revision, kv_meta(d.kv)->revision);
	reader = reader_of(drive_step(&d.result, 0).records);
	assert_true(kv_quota_refusal_get(&reader, &why) && reader_done(&reader));
	assert_true(why.shown || (why.limit | why.used | why.growth) == 0);
	snprintf(text, sizeof(text), "%s %.*s %lu %lu %lu",
	    (const char *[]){ "", "bytes", "keys", "state", "alarm" }[why.cause], (int)why.prefix.size,
	    why.prefix.size > 0 ? (const char *)why.prefix.data : "", why.limit, why.used, why.growth);
	return text;
}

static bool is_alarmed(void)
{
	return kv_meta(d.kv)->quotas.alarm;
}

/* --- limits --- */

static void a_quota_takes_keys_and_values_up_to_its_very_limit(void **state)
{
	(void)state;
	lead(1);
	drive_put(&d, "a/old", "12345");
	drive_put(&d, "a", "outside");
	drive_put(&d, "a0", "outside");
	set_quota("a/", 20, 3);
	expect_use(0, 10, 1);
	assert_string_equal(refusal_of(put_bytes("a/1", 8)), "bytes a/ 20 10 11");
	expect_held("a/1", NULL);
	assert_int_equal(put_bytes("a/1", 7), ERR_OK);
	assert_int_equal(put_bytes("a/old", 0), ERR_OK);
	assert_int_equal(put_bytes("a/", 0), ERR_OK);
	assert_string_equal(refusal_of(put_bytes("a/2", 0)), "keys a/ 3 3 1");
	assert_int_equal(put_bytes("b", 100), ERR_OK);
	assert_int_equal(write_step(PLAIN(DELETE_QUOTA, .key = T("a/"))), ERR_OK);
	assert_int_equal(write_step(PLAIN(DELETE_QUOTA, .key = T("a/"))), ERR_NO_QUOTA);
	assert_int_equal(put_bytes("a/2", 100), ERR_OK);
}

static void a_write_that_does_not_grow_passes_above_the_limit(void **state)
{
	(void)state;
	lead(1);
	assert_int_equal(put_bytes("a1", 50), ERR_OK);
	assert_int_equal(put_bytes("a2", 50), ERR_OK);
	set_quota("a", 0, 0);
	assert_int_equal(put_bytes("a1", 50), ERR_OK);
	assert_int_equal(put_bytes("a1", 40), ERR_OK);
	assert_string_equal(refusal_of(put_bytes("a1", 41)), "bytes a 0 94 1");
	kv_put_step(&steps, T("a3"), bytes_of(zeros, 1000), NONE);
	kv_put_step(&steps, T("a3"), bytes_of(zeros, 50), NONE);
	kv_delete_step(&steps, T("a2"));
	assert_int_equal(write_steps()->error, ERR_OK);
	expect_use(0, 94, 2);
}

static void the_innermost_of_nested_quotas_is_named(void **state)
{
	(void)state;
	lead(1);
	set_quota("a/b/", 10, ANY);
	set_quota("", 40, ANY);
	set_quota("a/", 20, ANY);
	set_quota("a/a", 0, 0);
	assert_string_equal(refusal_of(put_bytes("a/b/1", 100)), "bytes a/b/ 10 0 105");
	assert_int_equal(put_bytes("a/b/1", 5), ERR_OK);
	assert_string_equal(refusal_of(put_bytes("a/c", 8)), "bytes a/ 20 10 11");
	assert_string_equal(refusal_of(put_bytes("b", 30)), "bytes  40 10 31");
	assert_int_equal(write_step(PLAIN(DELETE_QUOTA, .key = T("a/"))), ERR_OK);
	assert_int_equal(put_bytes("a/c", 8), ERR_OK);
	drive_reopen(&d);
	expect_use(0, 21, 2);
	assert_string_equal(refusal_of(put_bytes("a/b/1", 50)), "bytes a/b/ 10 10 45");
}

static void every_kind_of_put_is_judged(void **state)
{
	(void)state;
	lead(1);
	set_quota("q", 20, ANY);
	assert_string_equal(
	    refusal_of(write_step(STEP(PUT, .key = T("q"), .options = KV_SEQUENTIAL))), "bytes q 20 0 21");
	assert_string_equal(refusal_of(write_step(STEP(SET, .key = T("q"), .value = bytes_of(zeros, 20)))),
	    "bytes q 20 0 21");
	/* A failed condition tells more than the quota of a write that would not happen. */
	kv_put_step(&steps, T("q"), bytes_of(zeros, 20), NONE);
	assert_int_equal(write_step(STEP(CHECK, .key = T("absent"))), ERR_CONFLICT);
	expect_use(0, 0, 0);
}

static void a_content_type_counts_like_a_value(void **state)
{
	(void)state;
	lead(1);
	assert_int_equal(write_step(PLAIN(PUT, .key = T("a"), .content_type = T("text/css"))), ERR_OK);
	set_quota("a", 10, ANY);
	assert_string_equal(
	    refusal_of(write_step(PLAIN(PUT, .key = T("a"), .content_type = T("text/plain")))),
	    "bytes a 10 9 2");
	assert_int_equal(put_bytes("a", 9), ERR_OK);
	expect_use(0, 10, 1);
}

static void a_refusal_does_not_use_up_its_token(void **state)
{
	(void)state;
	lead(1);
	set_quota("a", 0, ANY);
	kv_put_step(&steps, T("a"), NONE, NONE);
	assert_int_equal(drive_write(&d, T("token"), &guards, &steps, &otherwise)->error, ERR_QUOTA);
	set_quota("a", 1, ANY);
	for (int replayed = 0; replayed <= 1; replayed++) {
		kv_put_step(&steps, T("a"), NONE, NONE);
		assert_int_equal(drive_write(&d, T("token"), &guards, &steps, &otherwise)->error, ERR_OK);
		assert_int_equal(d.result.replayed, replayed);
		expect_use(0, 1, 1);
	}
}

static void the_use_falls_with_every_end_of_a_key(void **state)
{
	(void)state;
	lead(1);
	set_quota("", ANY, 100000);
	for (uint64_t lease = 1; lease <= 3; lease++) {
		grant(lease, lease == 2 ? 1000 : 100000);
		attach(lease, lease == 3 ? 6000 : 10, 300);
	}
	grant(30, 100000);
	attach(30, 6000, 300);
	assert_int_equal(write_step(STEP(PUT, .key = T("t"), .ttl_ms = 1000)), ERR_OK);
	assert_int_equal(write_step(STEP(REVOKE, .lease = 1)), ERR_OK);
	assert_true(kv_quota_at(d.kv, 0).used_keys == 12011 && quota_use_is_recounted(d.kv));
	assert_int_equal(write_step(PLAIN(DELETE_RANGE, .key = T("3"))), ERR_OK);
	expect_use(0, 3031, 11);
	let_pass(2000);
	reap();
	expect_use(0, 0, 0);
}

/* --- counting --- */

static void writes_during_a_count_are_counted_once(void **state)
{
	const struct kv_quota_facts *facts = &kv_meta(d.kv)->quotas;

	(void)state;
	lead(1);
	for (char key[] = "a1"; key[1] <= '7'; key[1]++)
		drive_put(&d, key, "");
	assert_int_equal(set_counting("a", ANY, 4, 2), ERR_OK);
	expect_use(0, 4, 2);
	assert_int_equal(facts->counting, 1);
	assert_int_equal(put_bytes("a2", 10), ERR_OK);
	assert_int_equal(put_bytes("a3", 100), ERR_OK);
	assert_int_equal(put_bytes("a9", 1000), ERR_OK);
	expect_use(0, 14, 2);
	count_as_leader(0, 2);
	expect_use(0, 118, 4);
	/* What is counted already fills it. */
	assert_string_equal(refusal_of(put_bytes("a8", 0)), "keys a 4 4 1");
	delete_key("a5");
	set_quota("a", ANY, 5);
	drive_reopen(&d);
	facts = &kv_meta(d.kv)->quotas;
	assert_int_equal(facts->counting, 1);
	count_as_leader(0, 3);
	expect_use(0, 1124, 7);
	assert_int_equal(facts->counting, 0);
}

static void counting_reads_no_values(void **state)
{
	char key[16];

	(void)state;
	lead(1);
	for (size_t i = 0; i <= KV_TXN_VISIT_BYTES_MAX / sizeof(zeros); i++) {
		snprintf(key, sizeof(key), "%zu", i);
		assert_int_equal(
		    write_step(PLAIN(PUT, .key = T(key), .value = bytes_of(zeros, sizeof(zeros)))), ERR_OK);
	}
	set_quota("", 1, ANY);
	assert_true(kv_quota_at(d.kv, 0).used_bytes > KV_TXN_VISIT_BYTES_MAX);
}

/* --- the state quota and the alarm --- */

static struct kv_quota_alarm listed_alarm(void)
{
	struct kv_quota_alarm alarm = { 0 };
	struct reader reader;

	assert_int_equal(read_step(PLAIN(LIST_QUOTAS, .key = NONE)), ERR_OK);
	reader = reader_of(drive_step(&d.result, 0).records);
	assert_true(drive_step(&d.result, 0).alarm && kv_quota_alarm_get(&reader, &alarm));
	return alarm;
}

static void a_large_write_raises_and_keeps_the_alarm_only_from_nine_tenths_on(void **state)
{
	(void)state;
	lead(1);
	count_as_leader(1000, 1);
	assert_int_equal(put_bytes("a", 898), ERR_OK);
	assert_string_equal(refusal_of(put_bytes("b", 994)), "state  1000 899 995");
	assert_false(is_alarmed());
	assert_int_equal(put_bytes("c", 0), ERR_OK);
	assert_string_equal(refusal_of(put_bytes("b", 994)), "state  1000 900 995");
	assert_true(!listed_alarm().by_admin && listed_alarm().bytes_to_free == 1);
	delete_key("c");
	assert_false(is_alarmed());
}

static void the_alarm_ends_when_the_refused_write_would_fit(void **state)
{
	(void)state;
	lead(1);
	count_as_leader(100, 1);
	assert_int_equal(put_bytes("a", 9), ERR_OK);
	assert_int_equal(put_bytes("b", 85), ERR_OK);
	assert_string_equal(refusal_of(put_bytes("c", 100)), "state  100 96 101");
	assert_false(is_alarmed());
	assert_string_equal(refusal_of(put_bytes("c", 8)), "state  100 96 9");
	drive_reopen(&d);
	assert_int_equal(listed_alarm().bytes_to_free, 5);
	assert_string_equal(refusal_of(put_bytes("d", 0)), "alarm  0 0 0");
	assert_int_equal(put_bytes("a", 5), ERR_OK);
	assert_int_equal(listed_alarm().bytes_to_free, 1);
	assert_int_equal(put_bytes("a", 4), ERR_OK);
	assert_false(is_alarmed());
	assert_int_equal(put_bytes("c", 8), ERR_OK);
}

static void another_option_or_an_admin_ends_the_alarm(void **state)
{
	(void)state;
	lead(1);
	assert_int_equal(put_bytes("a", 9), ERR_OK);
	for (uint64_t next = 0; next <= 11; next += 11) {
		count_as_leader(10, 1);
		assert_true(put_bytes("b", 0) == ERR_QUOTA && is_alarmed());
		count_as_leader(next, 1);
		assert_true(!is_alarmed() && kv_meta(d.kv)->quotas.state_bytes == next);
	}
	assert_true(put_bytes("b", 1) == ERR_QUOTA && is_alarmed());
	assert_int_equal(write_step(STEP(SET_ALARM, .limit = 0)), ERR_OK);
	assert_true(drive_step(&d.result, 0).was_raised && !is_alarmed());
	assert_int_equal(put_bytes("b", 0), ERR_OK);
}

static void an_admins_alarm_needs_no_quota_and_stays(void **state)
{
	(void)state;
	lead(1);
	drive_put(&d, "a", "1");
	assert_int_equal(write_step(STEP(SET_ALARM, .limit = 1, .number = 7)), ERR_OK);
	assert_string_equal(refusal_of(put_bytes("b", 0)), "alarm  0 0 0");
	count_as_leader(1000, 1);
	delete_key("a");
	count_as_leader(0, 1);
	assert_true(is_alarmed() && kv_meta(d.kv)->quotas.alarm_member == 7);
	assert_true(listed_alarm().by_admin && listed_alarm().bytes_to_free == 0);
}

static void a_tenant_over_its_own_quota_raises_no_alarm(void **state)
{
	(void)state;
	lead(1);
	count_as_leader(100, 1);
	set_quota("", 100, ANY);
	assert_int_equal(put_bytes("a", 90), ERR_OK);
	assert_string_equal(refusal_of(put_bytes("b", 20)), "bytes  100 91 21");
	assert_false(is_alarmed());
}

/* --- who may --- */

static void make_principal(const char *name, bool admin, struct bytes grants)
{
	uint8_t digest[KV_DIGEST_BYTES] = { (uint8_t)name[0] };
	struct buf value = { 0 };

	kv_principal_put(&value,
	    &(struct kv_principal){ .admin = admin, .digest = { digest, sizeof(digest) }, .grants = grants });
	assert_int_equal(write_step(STEP(PUT_PRINCIPAL, .key = T(name), .value = buf_bytes(&value))), ERR_OK);
	buf_free(&value);
}

static void only_a_reader_of_the_whole_prefix_learns_its_use(void **state)
{
	struct buf grants = { 0 };

	(void)state;
	lead(1);
	count_as_leader(1000, 1);
	set_quota("t/", 50, ANY);
	set_quota("t/a/", ANY, 1);
	set_quota("w/", 0, ANY);
	assert_true(kv_prefix_is_public(d.kv, T("t/")));
	kv_grant_put(
	    &grants, &(struct kv_grant){ REALM_KEYS, RIGHT_READ | RIGHT_WRITE, .prefix = T("t/a/") });
	kv_grant_put(&grants, &(struct kv_grant){ REALM_KEYS, RIGHT_WRITE, .prefix = T("w/") });
	make_principal("root", true, NONE);
	make_principal("app", false, buf_bytes(&grants));
	buf_free(&grants);
	assert_int_equal(write_step(STEP(SET_ACCESS, .number = 1)), ERR_OK);
	assert_false(kv_prefix_is_public(d.kv, T("t/")));
	d.caller = (struct kv_caller){ principal_by_name(kv_principals(d.kv), T("app"))->is.number, 1 };
	assert_string_equal(refusal_of(put_bytes("t/a/1", 100)), "bytes t/ 0 0 0");
	assert_string_equal(refusal_of(put_bytes("w/1", 0)), "bytes w/ 0 0 0");
	assert_int_equal(put_bytes("t/a/1", 0), ERR_OK);
	assert_string_equal(refusal_of(put_bytes("t/a/2", 0)), "keys t/a/ 1 1 1");
	assert_int_equal(read_step(PLAIN(LIST_QUOTAS, .key = NONE)), ERR_OK);
	assert_int_equal(drive_step(&d.result, 0).count, 1);
	assert_int_equal(set_counting("t/a/", ANY, 2, 1), ERR_FORBIDDEN);
	assert_int_equal(write_step(PLAIN(DELETE_QUOTA, .key = T("t/a/"))), ERR_FORBIDDEN);
	assert_int_equal(write_step(STEP(SET_ALARM, .limit = 1)), ERR_FORBIDDEN);
	assert_int_equal(write_step(STEP(COUNT_QUOTAS, .limit = 1)), ERR_FORBIDDEN);
	d.caller = (struct kv_caller){ principal_by_name(kv_principals(d.kv), T("root"))->is.number, 1 };
	assert_int_equal(put_bytes("x", 990), ERR_OK);
	assert_true(put_bytes("y", 9) == ERR_QUOTA && listed_alarm().bytes_to_free == 6);
	d.caller = (struct kv_caller){ principal_by_name(kv_principals(d.kv), T("app"))->is.number, 1 };
	assert_int_equal(listed_alarm().bytes_to_free, 0);
}

/* --- the rules --- */

static void a_step_of_quotas_needs_its_level_and_stands_alone(void **state)
{
	(void)state;
	lead_at_level(1, FEATURE_LEVEL_QUOTAS - 1);
	assert_int_equal(set_counting("a", 1, 1, 1), ERR_BAD_REQUEST);
	assert_int_equal(read_step(PLAIN(LIST_QUOTAS, .key = NONE)), ERR_VERSION);
	drive_raise(&d, FEATURE_LEVEL_QUOTAS);
	assert_int_equal(set_counting("a", 1, 1, KV_QUOTA_COUNT_KEYS_MAX + 1), ERR_BAD_REQUEST);
	kv_put_step(&steps, T("a"), NONE, NONE);
	assert_int_equal(set_counting("a", 1, 1, 1), ERR_BAD_REQUEST);
	kv_step_put(&steps, &STEP(COUNT_QUOTAS, .limit = 1));
	assert_int_equal(write_step(PLAIN(PUT, .key = T("a"))), ERR_BAD_REQUEST);
	assert_int_equal(write_step(PLAIN(LIST_QUOTAS, .key = NONE)), ERR_BAD_REQUEST);
}

static void the_most_quotas_fit_into_one_list(void **state)
{
	char prefix[(KV_QUOTA_PREFIX_BYTES_MAX / KV_QUOTAS_MAX) + 1];

	(void)state;
	lead(1);
	for (int i = 0; i < KV_QUOTAS_MAX; i++) {
		snprintf(prefix, sizeof(prefix), "%0*d", (int)sizeof(prefix) - 1, i);
		set_quota(prefix, 1, 1);
	}
	assert_int_equal(set_counting("a", 1, 1, 1), ERR_TOO_LARGE);
	assert_int_equal(d.result.failed_guard, BOUND_QUOTAS);
	set_quota(prefix, 2, 2);
	assert_int_equal(read_step(PLAIN(LIST_QUOTAS, .key = NONE)), ERR_OK);
	assert_int_equal(drive_step(&d.result, 0).count, KV_QUOTAS_MAX);
}

static void the_rows_of_quotas_are_part_of_the_cost(void **state)
{
	char prefix[16];

	(void)state;
	lead(1);
	for (int i = 0; i < 100; i++) {
		snprintf(prefix, sizeof(prefix), "%03d", i);
		drive_put(&d, prefix, "");
		set_quota(prefix, 10, 10);
	}
	d.allowance = UINT64_C(150) * KV_DELETE_ROW_ROOM;
	assert_int_equal(write_step(PLAIN(DELETE_RANGE, .key = T("0"))), ERR_ALLOWANCE);
	expect_use(99, 3, 1);
	d.allowance = d.result.present;
	assert_int_equal(write_step(PLAIN(DELETE_RANGE, .key = T("0"))), ERR_OK);
	expect_use(99, 0, 0);
}

static void the_rows_keep_their_bytes(void **state)
{
	static const char golden[] = "\1\5\x80\1\2\3\4b\1\6\7";
	struct buf made = { 0 };

	(void)state;
	quota_record_put(&made, &(struct quota_record){ 5, 128, 2, 3, 4, T("b") });
	alarm_record_put(&made, &(struct alarm_record){ 6, 7 });
	assert_true(bytes_equal(buf_bytes(&made), T(golden)));
	buf_free(&made);
}

/* An entry that needed more than its room might never be admitted on a full disk, and would hold up all later ends. */
static void expiry_on_a_full_disk_leaves_room_for_the_rows_of_quotas(void **state)
{
	enum { KEYS = 20, DEPTH = 12, ROOM = 40000 };
	char key[32];

	(void)state;
	lead(1);
	for (int i = 0; i < KEYS; i++) {
		for (int depth = 1; depth <= DEPTH; depth++) {
			snprintf(key, sizeof(key), "%02d%.*s", i, depth, "////////////");
			set_quota(key, ANY, ANY);
		}
		assert_int_equal(write_step(STEP(PUT, .key = T(key), .ttl_ms = 1000)), ERR_OK);
	}
	let_pass(2000);
	d.room = ROOM;
	d.allowance = (uint64_t)ROOM / 3 * 4;
	while (survey())
		assert_int_equal(write_steps()->error, ERR_OK);
	assert_int_equal(count_records(TABLE_KEYS), 0);
}

enum { PLAIN_KEYS = 1000, KEYS_WITH_QUOTAS = 900 };

/* Puts keys "1/..." under lease 1, and behind them keys "2/...", each with quotas of its own. */
static void attach_keys_with_quotas(int depth)
{
	char key[32];

	grant(1, 100000);
	attach(1, PLAIN_KEYS, 0);
	for (int i = 0; i < KEYS_WITH_QUOTAS; i++) {
		for (int slashes = 1; slashes <= depth; slashes++) {
			snprintf(key, sizeof(key), "2/%03d%.*s", i, slashes, "////////////");
			set_quota(key, ANY, ANY);
		}
		assert_int_equal(write_step(STEP(PUT, .key = T(key), .lease = 1)), ERR_OK);
	}
}

static void later_parts_of_a_lease_leave_room_for_the_rows_of_quotas(void **state)
{
	(void)state;
	lead(1);
	attach_keys_with_quotas(11);
	d.room = d.allowance = UINT64_C(4) << 20;
	assert_int_equal(write_step(STEP(REVOKE, .lease = 1)), ERR_OK);
	assert_in_range(count_records(TABLE_KEYS), 1, KEYS_WITH_QUOTAS - 1);
	reap();
	assert_int_equal(count_records(TABLE_KEYS), 0);
}

/* The refusal tells the client how many keys it can delete at once. */
static void a_delete_that_fits_its_room_fits_with_the_rows_of_quotas(void **state)
{
	(void)state;
	lead(1);
	attach_keys_with_quotas(3);
	d.room = d.allowance = UINT64_C(2) << 20;
	assert_int_equal(write_step(PLAIN(DELETE_RANGE, .key = T("2/"))), ERR_TOO_LARGE);
	assert_int_equal(d.result.failed_guard, BOUND_DELETE_ROOM);
	assert_int_equal(
	    write_step(PLAIN(DELETE_RANGE, .key = T("2/"), .limit = (uint32_t)d.result.present - 1)), ERR_OK);
}

static void a_quota_takes_room_once_for_all_keys_of_a_delete(void **state)
{
	uint64_t without;

	(void)state;
	lead(1);
	grant(1, 100000);
	attach(1, PLAIN_KEYS, 0);
	d.room = UINT64_C(1) << 20;
	assert_int_equal(write_step(PLAIN(DELETE_RANGE, .key = T("1/"))), ERR_TOO_LARGE);
	without = d.result.present;
	set_quota("1/", ANY, ANY);
	assert_int_equal(write_step(PLAIN(DELETE_RANGE, .key = T("1/"))), ERR_TOO_LARGE);
	assert_in_range(d.result.present, without - 1, without);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_quota_takes_keys_and_values_up_to_its_very_limit),
		TEST(a_write_that_does_not_grow_passes_above_the_limit),
		TEST(the_innermost_of_nested_quotas_is_named),
		TEST(every_kind_of_put_is_judged),
		TEST(a_content_type_counts_like_a_value),
		TEST(a_refusal_does_not_use_up_its_token),
		TEST(the_use_falls_with_every_end_of_a_key),
		TEST(writes_during_a_count_are_counted_once),
		TEST(counting_reads_no_values),
		TEST(a_large_write_raises_and_keeps_the_alarm_only_from_nine_tenths_on),
		TEST(the_alarm_ends_when_the_refused_write_would_fit),
		TEST(another_option_or_an_admin_ends_the_alarm),
		TEST(an_admins_alarm_needs_no_quota_and_stays),
		TEST(a_tenant_over_its_own_quota_raises_no_alarm),
		TEST(only_a_reader_of_the_whole_prefix_learns_its_use),
		TEST(a_step_of_quotas_needs_its_level_and_stands_alone),
		TEST(the_most_quotas_fit_into_one_list),
		TEST(the_rows_of_quotas_are_part_of_the_cost),
		TEST(the_rows_keep_their_bytes),
		TEST(expiry_on_a_full_disk_leaves_room_for_the_rows_of_quotas),
		TEST(later_parts_of_a_lease_leave_room_for_the_rows_of_quotas),
		TEST(a_delete_that_fits_its_room_fits_with_the_rows_of_quotas),
		TEST(a_quota_takes_room_once_for_all_keys_of_a_delete),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
