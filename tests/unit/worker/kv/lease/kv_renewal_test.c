/* Who may renew a lease or attach to it, and which passwords end a login (docs/decisions/0083). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_leases.h"
#include "worker/kv/access/principals.h"
#include "worker/kv/lease/renewal.h"
#include "worker/kv/txn/run_context.h"

#define PLAIN(name, ...) ((struct kv_step){ .kind = STEP_##name, __VA_ARGS__ })
#define HASH(salt) T("$2b$04$" salt "....................................................")
#define BEFORE (FEATURE_LEVEL_RENEWALS - 1)

static const struct principal *principal_named(const char *name)
{
	return principal_by_name(kv_principals(d.kv), T(name));
}

static void become(const char *name)
{
	d.caller =
	    (struct kv_caller){ principal_named(name)->is.number, principal_named(name)->is.generation };
}

static void administer(struct kv_step s)
{
	d.caller = CALLER_NODE;
	assert_int_equal(write_step(s), ERR_OK);
	become(KV_ANONYMOUS);
}

/* Adds the user ann, who may write all keys, and the principal own, which may write those of n/. */
static void switch_on(void)
{
	static const uint8_t digest[KV_DIGEST_BYTES] = { 1 };
	struct buf grants = { 0 }, value = { 0 };

	kv_grant_put(&grants, &(struct kv_grant){ REALM_KEYS, RIGHT_WRITE, .prefix = T("") });
	administer(PLAIN(PUT_ROLE, .key = T("all"), .value = buf_bytes(&grants)));
	administer(PLAIN(ADD_USER, .key = T("ann"), .value = HASH("a")));
	administer(PLAIN(GRANT_ROLE, .key = T("ann"), .value = T("all")));
	administer(PLAIN(ADD_USER, .key = T(KV_ROOT)));
	administer(PLAIN(GRANT_ROLE, .key = T(KV_ROOT), .value = T(KV_ROOT)));
	buf_clear(&grants);
	kv_grant_put(&grants, &(struct kv_grant){ REALM_KEYS, RIGHT_WRITE, .prefix = T("n/") });
	kv_grant_put(&grants, &(struct kv_grant){ REALM_LOCKS, RIGHT_WRITE, .prefix = T("n/") });
	kv_principal_put(&value, &(struct kv_principal){ .digest = bytes_of(digest, sizeof(digest)),
				     .grants = buf_bytes(&grants) });
	administer(PLAIN(PUT_PRINCIPAL, .key = T("own"), .value = buf_bytes(&value)));
	administer(STEP(SET_AUTH, .number = 1));
	buf_free(&grants);
	buf_free(&value);
}

/* As the leader's loop does it, for a caller without a credential. */
static bool renews_on_the_loop(uint64_t id)
{
	const struct renewal_context context = { d.kv->timers, kv_principals(d.kv), &(struct hazards){ 0 },
		1 };
	struct buf txn = { 0 }, result = { 0 };
	bool renewed;

	kv_step_put(&steps, &STEP(RENEW, .lease = id, .options = KV_IF_PUBLIC));
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	renewed = renewal_try(&context, NONE, buf_bytes(&txn), &result);
	buf_clear(&steps);
	buf_free(&txn);
	buf_free(&result);
	return renewed;
}

static void expect_renewal(uint64_t id, enum err verdict)
{
	assert_int_equal(read_step(STEP(GET_LEASE, .lease = id, .options = KV_IF_PUBLIC)), verdict);
	assert_int_equal(read_step(STEP(RENEW, .lease = id, .options = KV_IF_PUBLIC)), verdict);
	assert_int_equal(renews_on_the_loop(id), verdict == ERR_OK);
	assert_int_equal(write_step(STEP(RENEW, .lease = id, .options = KV_IF_PUBLIC)), verdict);
}

static void only_a_lease_from_before_the_switch_is_public(void **state)
{
	(void)state;
	lead_at_level(1, BEFORE);
	grant(1, 9000);
	attach(1, 1, 1);
	switch_on();
	become("ann");
	grant(2, 9000);
	drive_raise(&d, FEATURE_LEVEL_RENEWALS);
	grant(3, 9000);
	become(KV_ANONYMOUS);
	survey();
	/* The second time, an entry from after the switch has written the lease. */
	for (int i = 0; i < 2; i++) {
		expect_renewal(1, ERR_OK);
		expect_renewal(2, ERR_UNAUTHENTICATED);
		expect_renewal(3, ERR_UNAUTHENTICATED);
		expect_renewal(4, ERR_NO_LEASE);
	}
	assert_int_equal(read_step(STEP(GET_LEASE, .lease = 1, .options = KV_IF_PUBLIC)), ERR_OK);
	assert_int_equal(drive_step(&d.result, 0).count, 0);
	assert_int_equal(read_step(STEP(RENEW, .lease = 1)), ERR_UNAUTHENTICATED);
	kv_step_put(&steps, &PLAIN(GET, .key = T("1/0")));
	assert_int_equal(read_step(STEP(RENEW, .lease = 1, .options = KV_IF_PUBLIC)), ERR_UNAUTHENTICATED);
}

static void a_second_switch_makes_public_only_what_was_granted_in_between(void **state)
{
	(void)state;
	lead(1);
	switch_on();
	become("ann");
	grant(1, 9000);
	become("own");
	grant(2, 9000);
	administer(STEP(SET_AUTH, .number = 0));
	become("ann");
	grant(3, 9000);
	administer(STEP(SET_AUTH, .number = 1));
	survey();
	expect_renewal(1, ERR_UNAUTHENTICATED);
	expect_renewal(2, ERR_UNAUTHENTICATED);
	expect_renewal(3, ERR_OK);
}

static void an_older_level_stores_no_flag(void **state)
{
	(void)state;
	lead_at_level(1, BEFORE);
	grant(1, 9000);
	switch_on();
	become("ann");
	assert_int_equal(write_step(STEP(RENEW, .lease = 1, .options = KV_IF_PUBLIC)), ERR_BAD_REQUEST);
	assert_int_equal(write_step(STEP(RENEW, .lease = 1)), ERR_OK);
	grant(2, 9000);
	drive_raise(&d, FEATURE_LEVEL_RENEWALS);
	become(KV_ANONYMOUS);
	assert_int_equal(write_step(STEP(RENEW, .lease = 1, .options = KV_IF_PUBLIC)), ERR_UNAUTHENTICATED);
	administer(STEP(SET_AUTH, .number = 0));
	administer(STEP(SET_AUTH, .number = 1));
	assert_int_equal(write_step(STEP(RENEW, .lease = 2, .options = KV_IF_PUBLIC)), ERR_OK);
}

static void expect_attaching(uint64_t id, enum err verdict)
{
	become("own");
	assert_int_equal(write_step(STEP(PUT, .key = T("n/x"), .lease = id)), verdict);
	assert_int_equal(write_step(STEP(LOCK, .key = T("n/x"), .lease = id)), verdict);
}

static void whoever_attaches_to_a_lease_without_an_owner_needs_its_keys(void **state)
{
	(void)state;
	lead_at_level(1, BEFORE);
	switch_on();
	become("own");
	grant(3, 9000);
	become("ann");
	grant(1, 9000);
	grant(2, 9000);
	d.caller = CALLER_NODE;
	for (uint64_t id = 1; id <= 3; id++)
		attach(id, 1, 1);
	expect_attaching(1, ERR_OK);
	drive_raise(&d, FEATURE_LEVEL_RENEWALS);
	expect_attaching(2, ERR_FORBIDDEN);
	expect_attaching(3, ERR_OK);
}

static void set_strict(bool on)
{
	administer(
	    STEP(PUT_SETTINGS, .limit = CLUSTER_STRICT_RIGHTS, .number = on ? CLUSTER_STRICT_RIGHTS : 0));
}

static bool renews_on_the_loop_as_own(uint64_t id, const struct hazards *hazards)
{
	static const uint8_t credential[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN, 1 };
	const struct renewal_context context = { d.kv->timers, kv_principals(d.kv), hazards, 1 };
	struct buf txn = { 0 }, result = { 0 };
	bool renewed;

	kv_step_put(&steps, &STEP(RENEW, .lease = id));
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	renewed = renewal_try(&context, bytes_of(credential, sizeof(credential)), buf_bytes(&txn), &result);
	buf_clear(&steps);
	buf_free(&txn);
	buf_free(&result);
	return renewed;
}

static void expect_own_renewal(uint64_t id, enum err verdict, bool on_the_loop)
{
	become("own");
	assert_int_equal(read_step(STEP(RENEW, .lease = id)), verdict);
	assert_int_equal(write_step(STEP(RENEW, .lease = id)), verdict);
	assert_int_equal(renews_on_the_loop_as_own(id, &(struct hazards){ 0 }), on_the_loop);
}

static uint64_t count_listed(const char *name)
{
	become(name);
	assert_int_equal(read_step(STEP(LIST_LEASES)), ERR_OK);
	return drive_step(&d.result, 0).count;
}

static void strict_rights_guard_a_lease_without_an_owner_by_its_keys(void **state)
{
	(void)state;
	lead(1);
	grant(1, 9000);
	switch_on();
	become("own");
	grant(2, 9000);
	become("ann");
	for (uint64_t id = 3; id <= 6; id++)
		grant(id, 9000);
	d.caller = CALLER_NODE;
	for (uint64_t id = 1; id <= 3; id++)
		attach(id, 1, 1);
	assert_int_equal(write_step(STEP(PUT, .key = T("n/x"), .lease = 4)), ERR_OK);
	assert_int_equal(write_step(STEP(LOCK, .key = T("other"), .lease = 5)), ERR_OK);
	survey();
	expect_own_renewal(3, ERR_OK, true);
	assert_int_equal(count_listed("ann"), 5);
	set_strict(true);
	expect_own_renewal(1, ERR_OK, true); /* it is public */
	expect_own_renewal(2, ERR_OK, true);
	expect_own_renewal(3, ERR_FORBIDDEN, false);
	expect_own_renewal(4, ERR_OK, true);
	expect_own_renewal(5, ERR_FORBIDDEN, false);
	assert_int_equal(count_listed("ann"), 1);
	assert_int_equal(count_listed(KV_ROOT), 6);
}

static bool renewal_overtakes(uint64_t id, struct kv_step s)
{
	struct buf txn = { 0 }, command = { 0 };
	struct hazards hazards = { 0 };
	bool renewed;

	assert_true(renews_on_the_loop_as_own(id, &hazards));
	kv_step_put(&steps, &s);
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	buf_clear(&steps);
	kv_command_put(&command, &(struct kv_command){ .txn = buf_bytes(&txn) });
	hazards_add(&hazards, 99, buf_bytes(&command));
	renewed = renews_on_the_loop_as_own(id, &hazards);
	hazards_drop(&hazards, UINT64_MAX);
	buf_free(&txn);
	buf_free(&command);
	return renewed;
}

static void lead_with_a_lease_of_ann(bool is_strict)
{
	lead(1);
	switch_on();
	set_strict(is_strict);
	become("ann");
	grant(1, 9000);
	survey();
}

static void no_renewal_overtakes_strict_rights(void **state)
{
	(void)state;
	lead_with_a_lease_of_ann(false);
	assert_true(renewal_overtakes(1, STEP(PUT, .key = T("other"), .lease = 1)));
	assert_false(renewal_overtakes(
	    1, STEP(PUT_SETTINGS, .limit = CLUSTER_STRICT_RIGHTS, .number = CLUSTER_STRICT_RIGHTS)));
}

static void the_loop_renews_for_the_last_renewer_until_the_lease_gets_a_foreign_key(void **state)
{
	(void)state;
	lead_with_a_lease_of_ann(true);
	expect_own_renewal(1, ERR_OK, true);
	administer(STEP(PUT, .key = T("n/x"), .lease = 1));
	assert_true(renewal_overtakes(1, STEP(PUT, .key = T("other"), .lease = 2)));
	assert_false(renewal_overtakes(1, STEP(PUT, .key = T("other"), .lease = 1)));
	administer(STEP(PUT, .key = T("other"), .lease = 1));
	administer(STEP(PUT, .key = T("n/y"), .lease = 1));
	expect_own_renewal(1, ERR_FORBIDDEN, false);
	become("ann");
	assert_int_equal(read_step(STEP(RENEW, .lease = 1)), ERR_OK);
	expect_own_renewal(1, ERR_FORBIDDEN, false);
	administer(PLAIN(DELETE, .key = T("other")));
	expect_own_renewal(1, ERR_OK, true);
	administer(STEP(LOCK, .key = T("other"), .lease = 1));
	expect_own_renewal(1, ERR_FORBIDDEN, false);
}

static void the_loop_forgets_a_renewer_that_loses_a_grant(void **state)
{
	const struct kv_step losses[] = { PLAIN(REVOKE_ROLE, .key = T("own"), .value = T("more")),
		PLAIN(DELETE_ROLE, .key = T("more")), PLAIN(PUT_ROLE, .key = T("more")) };
	struct buf grants = { 0 };

	(void)state;
	lead_with_a_lease_of_ann(true);
	attach(1, 1, 1);
	kv_grant_put(&grants, &(struct kv_grant){ REALM_KEYS, RIGHT_WRITE, .prefix = T("") });
	for (size_t i = 0; i < countof(losses); i++) {
		administer(PLAIN(PUT_ROLE, .key = T("more"), .value = buf_bytes(&grants)));
		administer(PLAIN(GRANT_ROLE, .key = T("own"), .value = T("more")));
		expect_own_renewal(1, ERR_OK, true);
		assert_false(renewal_overtakes(1, losses[i]));
		administer(losses[i]);
		expect_own_renewal(1, ERR_FORBIDDEN, false);
	}
	buf_free(&grants);
}

static void with_strict_rights_only_an_admin_compacts(void **state)
{
	const struct kv_step compaction = PLAIN(COMPACT, .flags = KV_REVISION, .revision = 1);

	(void)state;
	lead_at_level(1, FEATURE_LEVEL_SETTINGS - 1);
	switch_on();
	d.caller = CALLER_NODE;
	assert_int_equal(write_step(STEP(PUT_SETTINGS, .limit = 1, .number = 1)), ERR_BAD_REQUEST);
	drive_raise(&d, FEATURE_LEVEL_SETTINGS);
	assert_int_equal(
	    write_step(STEP(PUT_SETTINGS, .limit = (uint32_t)cluster_settings_known(FEATURE_LEVEL_MOST) + 1)),
	    ERR_BAD_REQUEST);
	assert_int_equal(write_step(STEP(PUT_SETTINGS, .limit = 1, .number = 2)), ERR_BAD_REQUEST);
	for (int is_strict = 0; is_strict < 2; is_strict++) {
		set_strict(is_strict);
		become("ann");
		assert_int_equal(write_step(compaction), is_strict ? ERR_FORBIDDEN : ERR_OK);
		become(KV_ROOT);
		assert_int_equal(write_step(compaction), ERR_OK);
	}
}

/* Writes no changes, so each call has the same index and log time. */
static uint64_t id_chosen_for(uint64_t incarnation, uint64_t wall_ms)
{
	struct buf txn = { 0 }, command = { 0 }, encoded = { 0 };
	struct kv_result result;
	struct kv_lease lease;
	struct reader r;

	kv_step_put(&steps, &STEP(GRANT, .ttl_ms = 9000));
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	kv_command_put(&command, &(struct kv_command){ .flags = KV_WALL_TIME,
				     .origin_incarnation = incarnation,
				     .txn = buf_bytes(&txn),
				     .wall_ms = wall_ms });
	assert_int_equal(kv_apply_command(d.kv, kv_meta(d.kv)->applied_index + 1, 0, buf_bytes(&command),
			     d.changes, &encoded),
	    ERR_OK);
	r = reader_of(buf_bytes(&encoded));
	assert_true(kv_result_get(&r, &result));
	r = reader_of(drive_step(&result, 0).records);
	assert_true(kv_lease_get(&r, &lease));
	buf_clear(&steps);
	buf_free(&txn);
	buf_free(&command);
	buf_free(&encoded);
	return lease.id;
}

static void a_recreated_cluster_has_other_ids_and_a_replay_has_the_same(void **state)
{
	(void)state;
	lead_at_level(1, FEATURE_LEVEL_FRESH_IDS - 1);
	assert_int_equal(id_chosen_for(1, 1000), id_chosen_for(0, 0));
	drive_raise(&d, FEATURE_LEVEL_FRESH_IDS);
	assert_int_equal(id_chosen_for(1, 1000), id_chosen_for(1, 1000));
	assert_int_not_equal(id_chosen_for(1, 1000), id_chosen_for(2, 1000));
	assert_int_not_equal(id_chosen_for(1, 1000), id_chosen_for(1, 2000));
}

static bool ends_logins(struct kv_step s)
{
	const uint64_t stamp = principal_named("ann")->stamp;

	administer(s);
	return principal_named("ann")->stamp != stamp;
}

static void the_stored_hash_ends_no_login(void **state)
{
	const struct kv_step same = PLAIN(SET_PASSWORD, .key = T("ann"), .value = HASH("a"));
	uint64_t revision, stamp;

	(void)state;
	lead_at_level(1, BEFORE);
	switch_on();
	assert_true(ends_logins(same));
	drive_raise(&d, FEATURE_LEVEL_RENEWALS);
	revision = principals_revision(kv_principals(d.kv));
	stamp = principal_named("ann")->stamp;
	assert_false(ends_logins(same));
	assert_int_equal(principals_revision(kv_principals(d.kv)), revision + 1);
	/* Another password overtakes a write that has read the first hash. */
	assert_true(ends_logins(PLAIN(SET_PASSWORD, .key = T("ann"), .value = HASH("b"))));
	assert_true(ends_logins(same));
	assert_int_not_equal(principal_named("ann")->stamp, stamp);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_a_lease_from_before_the_switch_is_public),
		TEST(a_second_switch_makes_public_only_what_was_granted_in_between),
		TEST(an_older_level_stores_no_flag),
		TEST(whoever_attaches_to_a_lease_without_an_owner_needs_its_keys),
		TEST(strict_rights_guard_a_lease_without_an_owner_by_its_keys),
		TEST(no_renewal_overtakes_strict_rights),
		TEST(the_loop_renews_for_the_last_renewer_until_the_lease_gets_a_foreign_key),
		TEST(the_loop_forgets_a_renewer_that_loses_a_grant),
		TEST(with_strict_rights_only_an_admin_compacts),
		TEST(a_recreated_cluster_has_other_ids_and_a_replay_has_the_same),
		TEST(the_stored_hash_ends_no_login),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
