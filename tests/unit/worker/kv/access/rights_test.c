/* Rights that are added and removed singly, and tokens that expire. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_people.h"

#define EXPIRING(at) ((struct kv_principal){ .traits = TRAIT_EXPIRES, .expires_ms = (at) })

static enum err add(const char *name, uint8_t rights, const char *prefix)
{
	return write_about(
	    STEP(ADD_RIGHTS, .key = T(name)), (struct kv_principal){ .grants = one_grant(rights, prefix) });
}

static enum err take(const char *name, uint8_t rights, const char *prefix)
{
	return write_about(STEP(REMOVE_RIGHTS, .key = T(name)),
	    (struct kv_principal){ .grants = one_grant(rights, prefix) });
}

static void grants_on_the_same_names_merge_and_split(void **state)
{
	(void)state;
	lead(1);
	enrol("app", (struct kv_principal){ .certificate = T("cn"), .grants = one_grant(RIGHT_READ, "a/") });
	assert_int_equal(add("app", RIGHT_WRITE, "a/"), ERR_OK);
	assert_int_equal(add("app", RIGHT_WRITE, "a/"), ERR_OK);
	assert_true(bytes_equal(stored("app")->grants, one_grant(BOTH, "a/")));
	assert_int_equal(add("app", RIGHT_READ, "b/"), ERR_OK);
	assert_int_equal(take("app", RIGHT_READ, "a/"), ERR_OK);
	assert_int_equal(take("app", BOTH, "b/"), ERR_OK);
	assert_true(bytes_equal(stored("app")->grants, one_grant(RIGHT_WRITE, "a/")));
	assert_true(bytes_equal(stored("app")->certificate, T("cn")));
	act_as("app");
}

static void a_revocation_that_would_change_nothing_is_refused(void **state)
{
	(void)state;
	lead(1);
	enrol("app", (struct kv_principal){ .grants = one_grant(RIGHT_READ, "a/") });
	assert_int_equal(take("app", RIGHT_READ, "a"), ERR_NOT_GRANTED);
	assert_int_equal(take("app", RIGHT_READ, "a/b"), ERR_NOT_GRANTED);
	assert_int_equal(take("app", RIGHT_WRITE, "a/"), ERR_NOT_GRANTED);
	assert_int_equal(
	    write_about(STEP(REMOVE_RIGHTS, .key = T("app")), (struct kv_principal){ .admin = 1 }),
	    ERR_NOT_GRANTED);
	assert_int_equal(add("nobody", RIGHT_READ, "a/"), ERR_NO_PRINCIPAL);
	assert_true(bytes_equal(stored("app")->grants, one_grant(RIGHT_READ, "a/")));
}

static void only_an_admin_amends_and_the_last_one_stays(void **state)
{
	(void)state;
	lead(1);
	protect();
	assert_int_equal(
	    write_about(STEP(REMOVE_RIGHTS, .key = T("root")), (struct kv_principal){ .admin = 1 }),
	    ERR_NO_ADMIN);
	enrol("app", (struct kv_principal){ .grants = one_grant(BOTH, "") });
	act_as("app");
	assert_int_equal(add("app", RIGHT_READ, "a/"), ERR_FORBIDDEN);
}

static void single_grants_stop_at_the_limit_of_a_principal(void **state)
{
	char prefix[16];

	(void)state;
	lead(1);
	enrol("app", (struct kv_principal){ 0 });
	for (unsigned i = 0; i <= KV_GRANTS_MAX; i++) {
		snprintf(prefix, sizeof(prefix), "%u/", i);
		assert_int_equal(add("app", RIGHT_READ, prefix), i < KV_GRANTS_MAX ? ERR_OK : ERR_TOO_LARGE);
	}
}

static void the_level_before_refuses_all_of_this(void **state)
{
	(void)state;
	lead_at_level(1, FEATURE_LEVEL_TOKEN_EXPIRY - 1);
	assert_int_equal(enrol("app", EXPIRING(5000)), ERR_BAD_REQUEST);
	assert_int_equal(enrol("app", (struct kv_principal){ 0 }), ERR_OK);
	assert_int_equal(add("app", RIGHT_READ, "a/"), ERR_BAD_REQUEST);
	assert_int_equal(
	    write_step(STEP(PUT_SETTINGS, .limit = CLUSTER_SHOW_AUTHORS, .number = CLUSTER_SHOW_AUTHORS)),
	    ERR_BAD_REQUEST);
}

static void a_token_counts_until_its_expiry_by_the_clock_of_each_node(void **state)
{
	struct principals *seen = NULL;
	struct kv_caller caller;

	(void)state;
	lead(1);
	enrol("app", EXPIRING(5000));
	enrol("job", EXPIRING(7000));
	drive_reopen(&d);
	seen = principals_copy(kv_principals(d.kv));
	assert_false(principals_tell_time(seen, 4999));
	assert_int_equal(principals_time_left(seen), 1);
	assert_true(principals_identify(seen, credential_for("app"), &caller));
	assert_true(principals_tell_time(seen, 5000));
	assert_int_equal(principals_time_left(seen), 2000);
	assert_false(principals_identify(seen, credential_for("app"), &caller));
	assert_true(principals_know_expired(seen, credential_for("app")));
	assert_false(principals_know_expired(seen, credential_for("nobody")));
	assert_true(principals_identify(seen, credential_for("job"), &caller));
	assert_true(
	    principals_tell_time(seen, 10) && principals_identify(seen, credential_for("app"), &caller));
	principals_free(seen);
}

static void only_a_step_that_names_the_expiry_or_a_reset_changes_it(void **state)
{
	const struct kv_step only_expiry =
	    STEP(PUT_PRINCIPAL, .key = T("app"), .options = KV_TOKEN_ONLY | KV_KEEP_TOKEN);

	(void)state;
	lead(1);
	enrol("app", EXPIRING(5000));
	enrol("app", (struct kv_principal){ .grants = one_grant(BOTH, "a/") });
	add("app", RIGHT_READ, "b/");
	take("app", RIGHT_READ, "b/");
	assert_int_equal(stored("app")->expires_ms, 5000);
	assert_int_equal(write_about(only_expiry, EXPIRING(9000)), ERR_OK);
	assert_int_equal(stored("app")->expires_ms, 9000);
	assert_true(bytes_equal(stored("app")->grants, one_grant(BOTH, "a/")));
	act_as("app");
	d.caller = CALLER_NODE;
	enrol("app", (struct kv_principal){ .admin = 1 });
	assert_int_equal(stored("app")->expires_ms, 0);
}

/* The write was admitted by a node that has not applied the change. */
static enum err write_across_change_of_expiry(uint64_t expires_ms)
{
	struct kv_caller admitted;

	act_as("app");
	admitted = d.caller;
	act_as("root");
	assert_int_equal(
	    write_about(STEP(PUT_PRINCIPAL, .key = T("app"), .options = KV_TOKEN_ONLY | KV_KEEP_TOKEN),
		EXPIRING(expires_ms)),
	    ERR_OK);
	d.caller = admitted;
	return write_step(PLAIN(PUT, .key = T("a/k")));
}

static void an_earlier_expiry_stops_the_writes_that_were_admitted_without_it(void **state)
{
	(void)state;
	lead_at_level(1, FEATURE_LEVEL_EARLIER_EXPIRY - 1);
	protect();
	enrol("app", (struct kv_principal){ .grants = one_grant(BOTH, "a/") });
	assert_int_equal(write_across_change_of_expiry(7000), ERR_OK);
	lead(1);
	assert_int_equal(write_across_change_of_expiry(7000), ERR_OK);
	assert_int_equal(write_across_change_of_expiry(6999), ERR_UNAUTHENTICATED);
	assert_int_equal(write_across_change_of_expiry(9000), ERR_OK);
	assert_int_equal(write_across_change_of_expiry(0), ERR_OK);
	assert_int_equal(write_across_change_of_expiry(0), ERR_OK);
	assert_int_equal(write_across_change_of_expiry(9000), ERR_UNAUTHENTICATED);
}

static void an_admin_remains_whose_credential_does_not_expire(void **state)
{
	struct kv_principal brief = EXPIRING(5000);

	(void)state;
	lead(1);
	brief.admin = 1;
	enrol("brief", brief);
	assert_int_equal(write_step(STEP(SET_ACCESS, .number = 1)), ERR_NO_ADMIN);
	protect();
	assert_int_equal(enrol("root", brief), ERR_NO_ADMIN);
	assert_int_equal(write_step(PLAIN(DELETE_PRINCIPAL, .key = T("root"))), ERR_NO_ADMIN);
	brief.certificate = T("cn");
	assert_int_equal(enrol("brief", brief), ERR_OK);
	assert_int_equal(write_step(PLAIN(DELETE_PRINCIPAL, .key = T("root"))), ERR_OK);
}

static void a_principal_made_without_a_token_gets_none_by_accident(void **state)
{
	(void)state;
	lead(1);
	assert_int_equal(write_about(STEP(PUT_PRINCIPAL, .key = T("app"), .options = KV_NEW_TOKEN),
			     (struct kv_principal){ .certificate = T("cn"), .traits = TRAIT_NO_TOKEN }),
	    ERR_OK);
	assert_int_equal(enrol("app", (struct kv_principal){ .certificate = T("cn") }), ERR_OK);
	assert_int_equal(stored("app")->digest.size, 0);
}

static void whoami_names_the_caller(void **state)
{
	struct kv_principal me;
	struct reader r;

	(void)state;
	lead(1);
	protect();
	enrol("app", (struct kv_principal){ 0 });
	act_as("app");
	assert_int_equal(read_step(PLAIN(WHOAMI, .flags = 0)), ERR_OK);
	r = reader_of(drive_step(&d.result, 0).records);
	assert_true(kv_principal_get(&r, &me) && bytes_equal(me.name, T("app")) && me.digest.size == 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(grants_on_the_same_names_merge_and_split),
		TEST(a_revocation_that_would_change_nothing_is_refused),
		TEST(only_an_admin_amends_and_the_last_one_stays),
		TEST(single_grants_stop_at_the_limit_of_a_principal),
		TEST(the_level_before_refuses_all_of_this),
		TEST(a_token_counts_until_its_expiry_by_the_clock_of_each_node),
		TEST(only_a_step_that_names_the_expiry_or_a_reset_changes_it),
		TEST(an_earlier_expiry_stops_the_writes_that_were_admitted_without_it),
		TEST(an_admin_remains_whose_credential_does_not_expire),
		TEST(a_principal_made_without_a_token_gets_none_by_accident),
		TEST(whoami_names_the_caller),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
