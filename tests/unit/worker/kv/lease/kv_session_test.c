/* Flags, steps with a condition, and sessions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_leases.h"
#include "worker/kv/access/identify.h"

#define TTL_MS 20000
#define DELAY_MS 5000

static struct kv_record record_of(const char *key)
{
	struct kv_record r;

	assert_true(drive_get(&d, T(key), &r));
	return r;
}

static uint64_t present(void)
{
	return kv_meta(d.kv)->revision;
}

static enum kv_verdict verdict_of(struct kv_step s)
{
	enum err e = write_step(s);
	enum kv_verdict verdict = (enum kv_verdict)drive_step(&d.result, 0).count;

	assert_int_equal(e, verdict == VERDICT_PASSED ? ERR_OK : ERR_CONFLICT);
	return verdict;
}

static enum kv_verdict set(const char *key, const char *value, uint16_t option, uint64_t lease)
{
	return verdict_of(STEP(SET, .key = T(key), .value = T(value), .options = option, .lease = lease));
}

static enum err try_open(struct kv_session session, uint16_t options, uint32_t delay_ms)
{
	struct buf value = { 0 };
	enum err e;

	kv_session_put(&value, &session);
	e = write_step(STEP(OPEN_SESSION, .value = buf_bytes(&value), .ttl_ms = TTL_MS, .options = options,
	    .delay_ms = delay_ms));
	buf_free(&value);
	return e;
}

static struct kv_session told_session(void)
{
	struct reader r = reader_of(drive_step(&d.result, 0).records);
	struct kv_session session;

	kv_session_get(&r, &session);
	return session;
}

static uint64_t open_session(uint16_t options, uint32_t delay_ms)
{
	assert_int_equal(try_open((struct kv_session){ .name = T("name") }, options, delay_ms), ERR_OK);
	return told_session().lease;
}

/* Returns how many sessions the pages show. */
static unsigned list_sessions(uint32_t limit)
{
	struct kv_session s = { 0 };
	struct kv_step_result page;
	unsigned count = 0;

	do {
		assert_int_equal(read_step(STEP(LIST_SESSIONS, .lease = s.lease, .limit = limit)), ERR_OK);
		page = drive_step(&d.result, 0);
		assert_true(page.records.size > 0 || !page.more);
		for (struct reader r = reader_of(page.records); r.left > 0 && kv_session_get(&r, &s);)
			count += s.create != 0;
	} while (page.more);
	return count;
}

static void a_put_replaces_the_flags_unless_it_keeps_the_value(void **state)
{
	struct kv_step flagged = { .kind = STEP_PUT, .key = T("k"), .value = T("v") };
	struct kv_record past;
	struct reader told;

	(void)state;
	kv_step_set_flags(&flagged, UINT64_MAX);
	lead_at_level(1, FEATURE_LEVEL_SESSIONS - 1);
	assert_int_equal(write_step(flagged), ERR_BAD_REQUEST);
	lead(1);
	assert_int_equal(write_step(flagged), ERR_OK);
	assert_int_equal(write_step(STEP(PUT, .key = T("k"), .options = KV_KEEP_VALUE)), ERR_OK);
	assert_true(record_of("k").flags == UINT64_MAX);
	set("k", "v", KV_ACQUIRE, open_session(0, 0));
	drive_put(&d, "k", "v");
	assert_true(record_of("k").flags == 0 && record_of("k").lock_index == 0 && record_of("k").lease == 0);
	assert_int_equal(write_step(flagged), ERR_OK);
	drive_put(&d, "k", "v");
	assert_int_equal(record_of("k").flags, 0);
	read_step((struct kv_step){
	    .kind = STEP_GET, .key = T("k"), .flags = KV_REVISION, .revision = present() - 1 });
	told = reader_of(drive_step(&d.result, 0).records);
	assert_true(kv_record_get(&told, &past) && past.flags == UINT64_MAX);
}

static void only_a_difference_makes_a_version(void **state)
{
	uint64_t before;

	(void)state;
	lead(1);
	set("k", "v", 0, 0);
	before = present();
	set("k", "v", 0, 0);
	assert_true(d.result.revision == before && present() == before);
	set("k", "w", 0, 0);
	write_step((struct kv_step){
	    .kind = STEP_SET, .key = T("k"), .value = T("w"), .flags = KV_FLAGS, .key_flags = 1 });
	assert_int_equal(record_of("k").version, 3);
	write_step(STEP(PUT, .key = T("k"), .value = T("w"), .ttl_ms = TTL_MS));
	set("k", "w", 0, 0);
	assert_int_equal(count_records(TABLE_LEASES), 0);
}

static void a_failed_step_undoes_all_and_hides_no_other(void **state)
{
	static const enum kv_verdict expected[] = { VERDICT_PASSED, VERDICT_EXISTS, VERDICT_STALE,
		VERDICT_PASSED, VERDICT_ABSENT, VERDICT_PASSED, VERDICT_PASSED };
	uint64_t before;

	(void)state;
	lead(1);
	drive_put(&d, "old", "v");
	before = present();
	kv_step_put(&steps, &STEP(SET, .key = T("new"), .options = KV_IF_MODIFY));
	kv_step_put(&steps, &STEP(CHECK, .key = T("new"), .options = KV_IF_ABSENT));
	kv_step_put(&steps, &STEP(DELETE_IF, .key = T("old"), .number = before + 1));
	kv_step_put(&steps, &STEP(DELETE_IF, .key = T("old"), .number = before));
	kv_step_put(&steps, &STEP(CHECK, .key = T("old")));
	kv_step_put(&steps, &STEP(DELETE_IF, .key = T("old"), .number = 1));
	kv_step_put(&steps, &STEP(CHECK, .key = T("new")));
	assert_int_equal(drive_write(&d, T("once"), NULL, &steps, NULL)->error, ERR_CONFLICT);
	for (size_t i = 0; i < countof(expected); i++)
		assert_int_equal(drive_step(&d.result, i).count, expected[i]);
	assert_true(d.result.revision == before && present() == before);
	assert_int_equal(count_records(TABLE_TOKENS) + count_records(TABLE_TOMBSTONES), 0);
	expect_held("old", "v");
	expect_held("new", NULL);
	assert_int_equal(read_step(STEP(CHECK, .key = T("old"), .options = KV_IF_MODIFY)), ERR_CONFLICT);
	assert_int_equal(verdict_of(STEP(SET, .key = T("old"), .options = KV_IF_MODIFY)), VERDICT_STALE);
	assert_int_equal(
	    write_step(STEP(SET, .key = T("k"), .options = KV_ACQUIRE | KV_RELEASE)), ERR_BAD_REQUEST);
	assert_int_equal(write_step(STEP(SET, .key = T("k"), .lease = 1)), ERR_BAD_REQUEST);
}

static void one_session_holds_a_key(void **state)
{
	uint64_t a, b;

	(void)state;
	lead(1);
	a = open_session(KV_DETACH, DELAY_MS);
	b = open_session(KV_DETACH, DELAY_MS);
	grant(7, TTL_MS);
	assert_int_equal(set("k", "", KV_ACQUIRE, 7), VERDICT_NO_SESSION);
	assert_int_equal(set("k", "", KV_RELEASE, 0), VERDICT_NO_SESSION);
	assert_int_equal(set("k", "", KV_ACQUIRE, a), VERDICT_PASSED);
	assert_int_equal(set("k", "again", KV_ACQUIRE, a), VERDICT_PASSED);
	assert_int_equal(set("k", "", KV_ACQUIRE, b), VERDICT_HELD);
	assert_int_equal(set("k", "", KV_RELEASE, b), VERDICT_NOT_HOLDER);
	assert_int_equal(
	    verdict_of(STEP(CHECK, .key = T("k"), .options = KV_IF_HOLDER, .number = b)), VERDICT_NOT_HOLDER);
	/* A release has no delay. */
	assert_int_equal(set("k", "", KV_RELEASE, a), VERDICT_PASSED);
	assert_int_equal(set("k", "", KV_ACQUIRE, b), VERDICT_PASSED);
	assert_int_equal(record_of("k").lock_index, 2);
	set("k", "plain", 0, 0);
	assert_true(record_of("k").lease == b && record_of("k").lock_index == 0);
	attach(7, 1, 0);
	assert_int_equal(set("7/0", "", KV_ACQUIRE, a), VERDICT_HELD);
	assert_int_equal(write_step(STEP(REVOKE, .lease = 7, .options = KV_SESSION)), ERR_NO_LEASE);
	assert_int_equal(read_step(STEP(RENEW, .lease = 7, .options = KV_SESSION)), ERR_NO_LEASE);
}

static void its_keys_are_delayed_after_any_end(void **state)
{
	uint64_t releases, deletes, next;

	(void)state;
	lead(1);
	releases = open_session(KV_DETACH, DELAY_MS);
	deletes = open_session(0, DELAY_MS);
	set("released", "v", KV_ACQUIRE, releases);
	set("deleted", "v", KV_ACQUIRE, deletes);
	let_pass(TTL_MS + 1);
	next = open_session(0, 0);
	assert_int_equal(write_step(STEP(REVOKE, .lease = releases)), ERR_OK);
	assert_int_equal(reap(), 1);
	assert_true(record_of("released").lease == 0 && record_of("released").lock_index == 1);
	expect_held("released", "v");
	expect_held("deleted", NULL);
	/* A session with a shorter delay, which gets the key by a put, does not shorten it. */
	releases = open_session(KV_DETACH, 1);
	write_step(STEP(PUT, .key = T("released"), .lease = releases));
	write_step(STEP(REVOKE, .lease = releases));
	drive_reopen(&d);
	let_pass(DELAY_MS);
	assert_int_equal(set("released", "", KV_ACQUIRE, next), VERDICT_DELAYED);
	assert_int_equal(set("deleted", "", KV_ACQUIRE, next), VERDICT_DELAYED);
	let_pass(1);
	assert_int_equal(set("deleted", "", KV_ACQUIRE, next), VERDICT_PASSED);
	let_pass(TTL_MS);
	reap();
	assert_int_equal(count_records(TABLE_LEASES), 1); /* the index of the sessions */
}

static void a_session_is_gone_with_its_first_part(void **state)
{
	uint64_t id, index;

	(void)state;
	lead(1);
	assert_int_equal(list_sessions(0), 0);
	assert_int_equal(drive_step(&d.result, 0).count, 1);
	id = open_session(0, DELAY_MS);
	index = told_session().create;
	grant(7, TTL_MS);
	attach(id, KV_PART_KEYS_MAX + 1, 0);
	assert_int_equal(read_step(STEP(RENEW, .lease = id, .options = KV_SESSION)), ERR_OK);
	assert_true(bytes_equal(told_session().name, T("name")));
	assert_int_equal(list_sessions(0), 1);
	assert_int_equal(drive_step(&d.result, 0).count, index);
	assert_int_equal(write_step(STEP(REVOKE, .lease = id, .options = KV_SESSION)), ERR_OK);
	assert_true(drive_step(&d.result, 0).more);
	index = kv_meta(d.kv)->applied_index;
	assert_int_equal(list_sessions(0), 0);
	assert_int_equal(set("k", "", KV_ACQUIRE, id), VERDICT_NO_SESSION);
	assert_int_equal(reap(), 1);
	assert_int_equal(read_step(STEP(GET_SESSION, .lease = id)), ERR_OK);
	assert_true(told_session().lease == 0 && drive_step(&d.result, 0).count == index);
}

static void a_session_has_a_limit(void **state)
{
	static const uint8_t large[KV_SESSION_BYTES_MAX];

	(void)state;
	lead(1);
	assert_int_equal(
	    try_open((struct kv_session){ .name = bytes_of(large, sizeof(large)) }, 0, 0), ERR_BAD_REQUEST);
	assert_int_equal(try_open((struct kv_session){ .lease = 1 }, 0, 0), ERR_BAD_REQUEST);
	assert_int_equal(write_step(STEP(OPEN_SESSION, .value = T("x"), .ttl_ms = TTL_MS)), ERR_BAD_REQUEST);
}

/* Switches access control on, and goes on as a principal that may read and write "both/", and write "write/". */
static void become_limited(void)
{
	uint8_t credential[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN };
	struct buf grants = { 0 }, value = { 0 };

	kv_grant_put(
	    &grants, &(struct kv_grant){ REALM_KEYS, RIGHT_READ | RIGHT_WRITE, .prefix = T("both/") });
	kv_grant_put(&grants, &(struct kv_grant){ REALM_KEYS, RIGHT_WRITE, .prefix = T("write/") });
	for (uint8_t admin = 2; admin-- > 0;) {
		credential[1] = admin;
		buf_clear(&value);
		kv_principal_put(&value, &(struct kv_principal){ .admin = admin,
					     .digest = bytes_of(credential + 1, KV_DIGEST_BYTES),
					     .grants = admin ? NONE : buf_bytes(&grants) });
		assert_int_equal(write_step(STEP(PUT_PRINCIPAL, .key = T(admin ? "root" : "app"),
				     .value = buf_bytes(&value))),
		    ERR_OK);
	}
	assert_int_equal(write_step(STEP(SET_ACCESS, .number = 1)), ERR_OK);
	assert_true(
	    principals_identify(kv_principals(d.kv), bytes_of(credential, sizeof(credential)), &d.caller));
	buf_free(&grants);
	buf_free(&value);
}

static void an_outcome_needs_the_right_to_read(void **state)
{
	const struct kv_step refused[] = { STEP(SET, .key = T("write/k"), .options = KV_IF_MODIFY),
		STEP(SET, .key = T("write/k"), .options = KV_ACQUIRE),
		STEP(SET, .key = T("write/k"), .options = KV_RELEASE),
		{ .kind = STEP_SET, .key = T("write/k"), .flags = KV_KEYS_ONLY },
		STEP(DELETE_IF, .key = T("write/k")), STEP(CHECK, .key = T("write/k")),
		STEP(SET, .key = T("other")) };
	struct kv_caller limited;
	uint64_t before;

	(void)state;
	lead(1);
	become_limited();
	for (size_t i = 0; i < countof(refused); i++)
		assert_int_equal(write_step(refused[i]), ERR_FORBIDDEN);
	assert_int_equal(
	    read_step((struct kv_step){ .kind = STEP_LOOKUP, .key = T("write/k") }), ERR_FORBIDDEN);
	set("both/k", "v", 0, 0);
	before = present();
	set("write/k", "v", 0, 0);
	set("write/k", "v", 0, 0);
	assert_int_equal(present(), before + 2);
	limited = d.caller;
	d.caller = CALLER_NODE;
	drive_put(&d, "both", "hidden");
	d.caller = limited;
	assert_int_equal(
	    read_step((struct kv_step){ .kind = STEP_LAST_CHANGE, .key = T("b"), .limit = 9 }), ERR_OK);
	assert_int_equal(drive_step(&d.result, 0).count, before);
}

static void a_session_is_its_principals(void **state)
{
	uint64_t foreign = 0, own;

	(void)state;
	lead(1);
	d.caller = CALLER_NODE;
	for (int i = 0; i < 5; i++)
		foreign = open_session(KV_DETACH, 0);
	set("both/held", "", KV_ACQUIRE, foreign);
	assert_int_equal(list_sessions(2), 5);
	become_limited();
	own = open_session(0, 0);
	assert_int_equal(list_sessions(2), 1);
	assert_int_equal(set("both/k", "", KV_ACQUIRE, own), VERDICT_PASSED);
	assert_int_equal(write_step(STEP(SET, .key = T("both/l"), .options = KV_ACQUIRE, .lease = foreign)),
	    ERR_FORBIDDEN);
	assert_int_equal(read_step(STEP(GET_SESSION, .lease = foreign)), ERR_FORBIDDEN);
	assert_int_equal(read_step(STEP(RENEW, .lease = foreign, .options = KV_SESSION)), ERR_FORBIDDEN);
	assert_int_equal(write_step(STEP(REVOKE, .lease = foreign, .options = KV_SESSION)), ERR_FORBIDDEN);
	assert_int_equal(set("both/held", "", KV_RELEASE, foreign), VERDICT_PASSED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_put_replaces_the_flags_unless_it_keeps_the_value),
		TEST(only_a_difference_makes_a_version),
		TEST(a_failed_step_undoes_all_and_hides_no_other),
		TEST(one_session_holds_a_key),
		TEST(its_keys_are_delayed_after_any_end),
		TEST(a_session_is_gone_with_its_first_part),
		TEST(a_session_has_a_limit),
		TEST(an_outcome_needs_the_right_to_read),
		TEST(a_session_is_its_principals),
	};

	return cmocka_run_group_tests_name("kv_session", tests, NULL, NULL);
}
