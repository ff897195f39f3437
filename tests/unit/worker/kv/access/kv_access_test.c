/* Principals, and what their grants allow in the state machine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_leases.h"
#include "worker/kv/access/identify.h"

#define BOTH (RIGHT_READ | RIGHT_WRITE)
#define PLAIN(name, ...) ((struct kv_step){ .kind = STEP_##name, __VA_ARGS__ })

static struct buf grants;
static uint8_t credential[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN }; /* the last one offered */

static void allow(enum kv_realm realm, uint8_t rights, const char *prefix)
{
	kv_grant_put(&grants, &(struct kv_grant){ (uint8_t)realm, rights, .prefix = T(prefix) });
}

static enum err administer(struct kv_step s)
{
	struct kv_caller caller = d.caller;
	enum err e;

	d.caller = CALLER_NODE;
	e = write_step(s);
	d.caller = caller;
	return e;
}

/* With the grants that allow() has collected. */
static enum err put_principal(const char *name, struct kv_principal p, uint16_t options)
{
	struct buf value = { 0 };
	enum err e;

	wire_store_u64(credential + 1, kv_meta(d.kv)->applied_index);
	p.grants = buf_bytes(&grants);
	p.digest = bytes_equal(T(name), T(KV_ANONYMOUS)) ? NONE : bytes_of(credential + 1, KV_DIGEST_BYTES);
	kv_principal_put(&value, &p);
	e = administer(STEP(PUT_PRINCIPAL, .key = T(name), .value = buf_bytes(&value), .options = options));
	buf_free(&value);
	buf_free(&grants);
	return e;
}

static bool log_in(void)
{
	return principals_identify(kv_principals(d.kv), bytes_of(credential, sizeof(credential)), &d.caller);
}

static void switch_on(void)
{
	assert_int_equal(put_principal("root", (struct kv_principal){ .admin = 1 }, 0), ERR_OK);
	assert_int_equal(administer(STEP(SET_ACCESS, .number = 1)), ERR_OK);
}

static void become(const char *name)
{
	assert_int_equal(put_principal(name, (struct kv_principal){ 0 }, KV_NEW_TOKEN), ERR_OK);
	assert_true(log_in());
}

static void expect_needs(enum err e, const char *needs)
{
	assert_int_equal(e, ERR_FORBIDDEN);
	assert_true(bytes_equal(drive_step(&d.result, 0).records, T(needs)));
}

static enum err put_key(const char *key)
{
	return write_step(PLAIN(PUT, .key = T(key)));
}

static enum err repeat(struct kv_step s)
{
	kv_step_put(&steps, &s);
	return (enum err)drive_write(&d, T("once"), NULL, &steps, NULL)->error;
}

static void a_cluster_keeps_an_admin(void **state)
{
	(void)state;
	lead(1);
	assert_int_equal(administer(STEP(SET_ACCESS, .number = 1)), ERR_NO_ADMIN);
	switch_on();
	drive_reopen(&d);
	assert_int_equal(administer(PLAIN(DELETE_PRINCIPAL, .key = T("root"))), ERR_NO_ADMIN);
	assert_int_equal(put_principal("root", (struct kv_principal){ 0 }, 0), ERR_NO_ADMIN);
	put_principal("second", (struct kv_principal){ .admin = 1 }, 0);
	kv_step_put(&steps, &PLAIN(DELETE_PRINCIPAL, .key = T("second")));
	assert_int_equal(administer(PLAIN(DELETE_PRINCIPAL, .key = T("root"))), ERR_BAD_REQUEST);
	assert_int_equal(administer(PLAIN(DELETE_PRINCIPAL, .key = T("root"))), ERR_OK);
	assert_int_equal(administer(PLAIN(DELETE_PRINCIPAL, .key = T(ACCESS_SWITCH_KEY))), ERR_NO_PRINCIPAL);
	assert_int_equal(put_principal(ACCESS_SWITCH_KEY, (struct kv_principal){ 0 }, 0), ERR_BAD_REQUEST);
}

static void anonymous_has_only_its_grants(void **state)
{
	(void)state;
	lead(1);
	switch_on();
	drive_reopen(&d);
	assert_int_equal(put_key("a"), ERR_UNAUTHENTICATED);
	assert_int_equal(drive_read(&d, &steps)->error, ERR_UNAUTHENTICATED);
	assert_int_equal(
	    put_principal(KV_ANONYMOUS, (struct kv_principal){ .admin = 1 }, 0), ERR_BAD_REQUEST);
	allow(REALM_KEYS, BOTH, "a");
	put_principal(KV_ANONYMOUS, (struct kv_principal){ 0 }, 0);
	assert_int_equal(put_key("a"), ERR_OK);
	assert_int_equal(put_key("b"), ERR_UNAUTHENTICATED);
	administer(STEP(SET_ACCESS, .number = 0));
	assert_int_equal(put_key("b"), ERR_OK);
}

static void a_grant_covers_exactly_its_prefix_right_and_realm(void **state)
{
	(void)state;
	lead(1);
	switch_on();
	allow(REALM_KEYS, RIGHT_WRITE, "app/");
	allow(REALM_KEYS, RIGHT_READ, "pub");
	allow(REALM_LOCKS, RIGHT_WRITE, "job");
	become("app");
	assert_int_equal(put_key("app/"), ERR_OK);
	assert_int_equal(put_key("app/\xff"), ERR_OK);
	expect_needs(put_key("app"), "write app");
	expect_needs(put_key("app0"), "write app0");
	expect_needs(put_key("pub\n"), "write pub%0A");
	expect_needs(put_key("job"), "write job");
	expect_needs(read_step(PLAIN(GET, .key = T("app/"))), "read app/");
	expect_needs(write_step(PLAIN(DELETE, .key = T("app/"), .flags = KV_PREVIOUS)), "read app/");
	expect_needs(
	    write_step(PLAIN(DELETE_RANGE, .key = T("app/"), .flags = KV_INTERVAL)), "write app/ .. ");
	expect_needs(read_step(PLAIN(GET_LOCK, .key = T("pub"))), "read lock pub");
	expect_needs(write_step(PLAIN(COMPACT, .flags = KV_REVISION, .revision = 1)), "admin");
	expect_needs(read_step(PLAIN(GET_PRINCIPAL, .key = T("app"))), "admin");
	assert_int_equal(read_step(PLAIN(GET_LOCK, .key = T("job"))), ERR_OK);
}

static void nested_txns_unused_branches_and_guards_are_checked(void **state)
{
	struct buf inner = { 0 };

	(void)state;
	lead(1);
	switch_on();
	allow(REALM_KEYS, BOTH, "app/");
	become("app");
	kv_get_step(&inner, T("secret"));
	drive_nest(&otherwise, &guards, &inner);
	expect_needs(put_key("app/x"), "read secret");
	kv_guard_put(&guards, &(struct kv_guard){ GUARD_COMPARE, T("a"), .target = TARGET_VERSION,
				  .relation = RELATION_EQUAL, .scope = SCOPE_PREFIX });
	expect_needs(put_key("app/x"), "read a*");
	kv_guard(&guards, GUARD_FENCE, T("app/"), 1);
	expect_needs(put_key("app/x"), "read lock app/");
	assert_int_equal(count_records(TABLE_KEYS), 0);
	buf_free(&inner);
}

static void a_list_shows_what_is_granted_and_says_so(void **state)
{
	const char *keys[] = { "a", "b1", "b2", "c", "d", "e", "f" };

	(void)state;
	lead(1);
	for (size_t i = 0; i < 7; i++)
		put_key(keys[i]);
	switch_on();
	for (const char **prefix = (const char *[]){ "e", "b1", "b", "c", NULL }; *prefix != NULL; prefix++)
		allow(REALM_KEYS, RIGHT_READ, *prefix);
	become("reader");
	read_step(PLAIN(RANGE, .limit = 4));
	assert_string_equal(drive_keys(drive_step(&d.result, 0)), "b1 b2 c e");
	assert_true(drive_step(&d.result, 0).partial && !drive_step(&d.result, 0).more);
	read_step(PLAIN(RANGE, .flags = KV_REVERSE, .after = T("f"), .limit = 2));
	assert_string_equal(drive_keys(drive_step(&d.result, 0)), "e c");
	assert_true(drive_step(&d.result, 0).more);
	read_step(PLAIN(COUNT, .flags = KV_REVISION, .revision = 6));
	assert_int_equal(drive_step(&d.result, 0).count, 3);
	read_step(PLAIN(RANGE, .key = T("b"), .flags = KV_INTERVAL, .to = T("d")));
	assert_false(drive_step(&d.result, 0).partial);
	expect_needs(read_step(PLAIN(RANGE, .key = T("d"))), "read d*");
	/* A selection has no way to say that it is partial. Zeros are one of all keys. */
	expect_needs(
	    read_step(PLAIN(SELECT, .value = bytes_of((uint8_t[3 + 4 * 8]){ 0 }, 3 + 4 * 8))), "read *");
}

static void a_write_of_an_old_token_or_a_deleted_principal_fails(void **state)
{
	struct kv_caller first;

	(void)state;
	lead(1);
	switch_on();
	put_principal("app", (struct kv_principal){ .admin = 1 }, 0);
	log_in();
	first = d.caller;
	put_principal("app", (struct kv_principal){ .admin = 1 }, 0);
	assert_int_equal(repeat(PLAIN(PUT, .key = T("k"))), ERR_OK);
	assert_false(log_in());
	d.caller = first;
	put_principal("app", (struct kv_principal){ .admin = 1 }, KV_NEW_TOKEN);
	assert_int_equal(repeat(PLAIN(PUT, .key = T("k"))), ERR_UNAUTHENTICATED);
	administer(PLAIN(DELETE_PRINCIPAL, .key = T("app")));
	put_principal("app", (struct kv_principal){ .admin = 1 }, 0);
	assert_int_equal(put_key("k"), ERR_UNAUTHENTICATED);
	log_in();
	assert_int_equal(repeat(PLAIN(PUT, .key = T("k"))), ERR_OK);
	assert_false(d.result.replayed);
	credential[KV_DIGEST_BYTES] ^= 1;
	assert_false(log_in());
}

static void a_repeated_answer_shows_nothing_that_is_no_longer_granted(void **state)
{
	(void)state;
	lead(1);
	switch_on();
	allow(REALM_KEYS, BOTH, "a");
	become("app");
	repeat(PLAIN(RANGE, .key = NONE));
	repeat(PLAIN(RANGE, .key = NONE));
	assert_true(d.result.replayed);
	allow(REALM_KEYS, BOTH, "ab");
	become("app");
	expect_needs(repeat(PLAIN(RANGE, .key = NONE)), "read *");
}

static void a_certificate_names_one_principal(void **state)
{
	const char shown[] = "\2\1\0\0\0x\3\0\0\0web";

	(void)state;
	lead(1);
	switch_on();
	put_principal("app", (struct kv_principal){ .admin = 1, .certificate = T("web") }, 0);
	assert_int_equal(put_principal("other", (struct kv_principal){ .certificate = T("web") }, 0),
	    ERR_CREDENTIAL_IN_USE);
	principals_identify(kv_principals(d.kv), bytes_of(shown, sizeof(shown) - 1), &d.caller);
	assert_int_equal(put_key("k"), ERR_OK);
	put_principal("app", (struct kv_principal){ .admin = 1 }, 0);
	assert_int_equal(put_key("k"), ERR_UNAUTHENTICATED);
}

static void a_lease_belongs_to_its_maker(void **state)
{
	(void)state;
	lead(1);
	grant(1, 1000);
	switch_on();
	allow(REALM_KEYS, BOTH, "");
	become("first");
	grant(2, 1000);
	allow(REALM_KEYS, BOTH, "a");
	become("second");
	grant(3, 1000);
	assert_int_equal(read_step(STEP(RENEW, .lease = 1)), ERR_OK);
	administer(STEP(PUT, .key = T("theirs"), .lease = 1));
	assert_int_equal(write_step(STEP(REVOKE, .lease = 1)), ERR_FORBIDDEN);
	assert_int_equal(write_step(STEP(REVOKE, .lease = 2)), ERR_FORBIDDEN);
	assert_int_equal(read_step(STEP(RENEW, .lease = 2)), ERR_FORBIDDEN);
	assert_int_equal(write_step(STEP(PUT, .key = T("a"), .lease = 2)), ERR_FORBIDDEN);
	read_step(PLAIN(LIST_LEASES, .limit = 0));
	assert_int_equal(drive_step(&d.result, 0).count, 1);
	administer(STEP(PUT, .key = T("secret"), .lease = 3));
	assert_int_equal(read_step(STEP(GET_LEASE, .lease = 3)), ERR_FORBIDDEN);
	become("second");
	expect_needs(read_step(STEP(RENEW, .lease = 3)), "a grant to write");
}

static void an_unowned_lease_is_ended_by_who_may_write_all_that_it_holds(void **state)
{
	static const enum err outcomes[] = { ERR_OK, ERR_FORBIDDEN, ERR_FORBIDDEN, ERR_OK, ERR_OK };

	(void)state;
	lead(1);
	for (uint64_t id = 1; id <= 5; id++)
		grant(id, 1000);
	write_step(STEP(PUT, .key = T("app/1"), .lease = 1));
	write_step(STEP(PUT, .key = T("app/2"), .lease = 2));
	write_step(STEP(PUT, .key = T("shown"), .lease = 2));
	write_step(STEP(LOCK, .key = T("app/other"), .lease = 3));
	write_step(STEP(LOCK, .key = T("job"), .lease = 4));
	switch_on();
	allow(REALM_KEYS, RIGHT_WRITE, "app/");
	allow(REALM_KEYS, RIGHT_READ, "shown");
	allow(REALM_LOCKS, RIGHT_WRITE, "job");
	become("app");
	read_step(PLAIN(LIST_LEASES, .limit = 0));
	assert_int_equal(drive_step(&d.result, 0).count, 1);
	for (uint64_t id = 1; id <= 5; id++)
		assert_int_equal(write_step(STEP(REVOKE, .lease = id)), outcomes[id - 1]);
}

static void expect_no_lock_after(const char *prefix, uint16_t options)
{
	lead(1);
	switch_on();
	allow(REALM_LOCKS, RIGHT_WRITE, "");
	become("app");
	for (uint64_t id = 1; id <= 2; id++)
		assert_int_equal(
		    write_step(STEP(LOCK, .key = T("l"), .lease = id, .ttl_ms = 1000, .wait_ms = 1)), ERR_OK);
	allow(REALM_LOCKS, RIGHT_WRITE, prefix);
	put_principal("app", (struct kv_principal){ 0 }, options);
	administer(STEP(REVOKE, .lease = 1));
	d.caller = CALLER_NODE;
	reap();
	assert_int_equal(count_records(TABLE_LOCKS) + count_records(TABLE_LEASES), 0);
}

static void a_waiter_without_its_grant_or_token_gets_no_lock(void **state)
{
	(void)state;
	expect_no_lock_after("other", 0);
	expect_no_lock_after("", KV_NEW_TOKEN);
}

static void a_release_takes_nothing_else_from_another_principal(void **state)
{
	(void)state;
	lead(1);
	switch_on();
	for (uint64_t id = 1; id <= 3; id++)
		administer(STEP(LOCK, .key = bytes_of("lll", id), .lease = id, .ttl_ms = 1000));
	administer(STEP(PUT, .key = T("k"), .lease = 1));
	administer(STEP(LOCK, .key = T("other"), .lease = 2));
	allow(REALM_LOCKS, RIGHT_WRITE, "l");
	become("app");
	for (uint64_t id = 1; id <= 3; id++)
		assert_int_equal(write_step(STEP(UNLOCK, .key = bytes_of("lll", id), .number = id + 1)),
		    id < 3 ? ERR_FORBIDDEN : ERR_OK);
}

static void results_have_no_digest(void **state)
{
	struct kv_principal p;
	struct reader r;

	(void)state;
	lead(1);
	switch_on();
	become("app");
	d.caller = CALLER_NODE;
	read_step(PLAIN(LIST_PRINCIPALS, .limit = 1));
	assert_true(drive_step(&d.result, 0).more);
	r = reader_of(drive_step(&d.result, 0).records);
	assert_true(kv_principal_get(&r, &p) && bytes_equal(p.name, T("app")) && p.digest.size == 0);
}

static enum err revoke_token(const char *name)
{
	struct buf value = { 0 };
	enum err e;

	kv_principal_put(&value, &(struct kv_principal){ 0 });
	e = administer(
	    STEP(PUT_PRINCIPAL, .key = T(name), .value = buf_bytes(&value), .options = KV_TOKEN_ONLY));
	buf_free(&value);
	return e;
}

static void a_token_can_be_revoked_but_not_the_last_of_an_admin(void **state)
{
	(void)state;
	lead_at_level(1, FEATURE_LEVEL_REVOCATIONS - 1);
	switch_on();
	assert_int_equal(put_principal("second", (struct kv_principal){ .admin = 1 }, 0), ERR_OK);
	assert_int_equal(revoke_token("second"), ERR_BAD_REQUEST);
	assert_true(log_in());
	lead(2);
	assert_int_equal(revoke_token("second"), ERR_OK);
	assert_int_equal(put_key("k"), ERR_UNAUTHENTICATED);
	assert_false(log_in());
	assert_int_equal(revoke_token("root"), ERR_NO_ADMIN);
}

static void an_admin_without_a_credential_replaces_no_other(void **state)
{
	(void)state;
	lead(1);
	assert_int_equal(put_principal("a", (struct kv_principal){ .admin = 1 }, 0), ERR_OK);
	assert_int_equal(put_principal("root", (struct kv_principal){ .admin = 1 }, 0), ERR_OK);
	assert_int_equal(administer(STEP(SET_ACCESS, .number = 1)), ERR_OK);
	assert_int_equal(revoke_token("root"), ERR_OK);
	assert_int_equal(administer(PLAIN(DELETE_PRINCIPAL, .key = T("a"))), ERR_NO_ADMIN);
	assert_int_equal(put_principal("a", (struct kv_principal){ 0 }, 0), ERR_NO_ADMIN);
	assert_int_equal(administer(PLAIN(DELETE_USER, .key = T("a"))), ERR_NO_ADMIN);
	assert_int_equal(administer(PLAIN(REVOKE_ROLE, .key = T("a"), .value = T("root"))), ERR_NO_ADMIN);
	assert_int_equal(administer(STEP(SET_ACCESS, .number = 0)), ERR_OK);
	assert_int_equal(administer(PLAIN(DELETE_USER, .key = T("a"))), ERR_OK);
	assert_int_equal(administer(STEP(SET_ACCESS, .number = 1)), ERR_NO_ADMIN);
	assert_int_equal(administer(STEP(SET_AUTH, .number = 1)), ERR_NO_ADMIN);
	assert_int_equal(administer(PLAIN(SET_PASSWORD, .key = T("root"),
			     .value = T("$2b$04$....................................................."))),
	    ERR_OK);
	assert_int_equal(administer(STEP(SET_AUTH, .number = 1)), ERR_OK);
	assert_int_equal(administer(PLAIN(SET_PASSWORD, .key = T("root"))), ERR_NO_ADMIN);
	/* A user without a password signs in by its certificate. */
	assert_int_equal(administer(PLAIN(ADD_USER, .key = T("b"))), ERR_OK);
	assert_int_equal(administer(PLAIN(GRANT_ROLE, .key = T("b"), .value = T("root"))), ERR_OK);
	assert_int_equal(administer(PLAIN(DELETE_PRINCIPAL, .key = T("root"))), ERR_OK);
}

static void etcd_edits_reach_own_rights_only_from_their_level_on(void **state)
{
	const struct kv_step edits[] = { PLAIN(REVOKE_ROLE, .key = T("second"), .value = T("root")),
		PLAIN(REVOKE_ROLE, .key = T("app"), .value = T("holdfast:app")),
		PLAIN(DELETE_ROLE, .key = T("holdfast:other")), PLAIN(DELETE_USER, .key = T(KV_ANONYMOUS)) };
	const enum err refusals[] = { ERR_NOT_GRANTED, ERR_NOT_GRANTED, ERR_NO_ROLE, ERR_NO_PRINCIPAL };
	const char *const names[] = { "second", "app", "other", KV_ANONYMOUS };

	(void)state;
	lead_at_level(1, FEATURE_LEVEL_REVOCATIONS - 1);
	switch_on();
	for (size_t i = 0; i < 4; i++) {
		if (i > 0)
			allow(REALM_LOCKS, BOTH, "a");
		assert_int_equal(
		    put_principal(names[i], (struct kv_principal){ .admin = i == 0 }, 0), ERR_OK);
		assert_int_equal(administer(edits[i]), refusals[i]);
	}
	lead(2);
	for (size_t i = 0; i < 4; i++) {
		const struct principal *p;

		assert_int_equal(administer(edits[i]), ERR_OK);
		p = principal_by_name(kv_principals(d.kv), T(names[i]));
		assert_true(!p->admin && p->is.grants.size == 0);
		assert_int_equal(administer(edits[i]), refusals[i]);
	}
	assert_int_equal(administer(PLAIN(REVOKE_ROLE, .key = T("root"), .value = T("root"))), ERR_NO_ADMIN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_cluster_keeps_an_admin),
		TEST(anonymous_has_only_its_grants),
		TEST(a_grant_covers_exactly_its_prefix_right_and_realm),
		TEST(nested_txns_unused_branches_and_guards_are_checked),
		TEST(a_list_shows_what_is_granted_and_says_so),
		TEST(a_write_of_an_old_token_or_a_deleted_principal_fails),
		TEST(a_repeated_answer_shows_nothing_that_is_no_longer_granted),
		TEST(a_certificate_names_one_principal),
		TEST(a_lease_belongs_to_its_maker),
		TEST(an_unowned_lease_is_ended_by_who_may_write_all_that_it_holds),
		TEST(a_waiter_without_its_grant_or_token_gets_no_lock),
		TEST(a_release_takes_nothing_else_from_another_principal),
		TEST(results_have_no_digest),
		TEST(a_token_can_be_revoked_but_not_the_last_of_an_admin),
		TEST(an_admin_without_a_credential_replaces_no_other),
		TEST(etcd_edits_reach_own_rights_only_from_their_level_on),
	};

	return cmocka_run_group_tests_name("kv_access", tests, NULL, NULL);
}
