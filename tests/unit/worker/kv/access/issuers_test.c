/* Issuers in the state machine, and the credentials of JWTs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_people.h"
#include "worker/kv/access/first_admins.h"
#include "worker/kv/access/identify.h"

#define HASH "$2a$04$aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define WRITER ((struct kv_principal){ .grants = one_grant(BOTH, "") })

/* It has a rule for each of the principals, which NULL ends. */
static enum err put_issuer(const char *name, const char *audience, const char *const *principals)
{
	struct buf rules = { 0 }, value = { 0 };
	enum err e;

	for (; *principals != NULL; principals++)
		kv_rule_put(&rules, &(struct kv_rule){ T("{}"), T(*principals), 0 });
	kv_issuer_put(&value,
	    &(struct kv_issuer){ .url = T("u"), .audience = T(audience), .rules = buf_bytes(&rules) });
	e = write_step(PLAIN(PUT_ISSUER, .key = T(name), .value = buf_bytes(&value)));
	buf_free(&rules);
	buf_free(&value);
	return e;
}
#define PUT_CORP(...) put_issuer("corp", "a", (const char *const[]){ __VA_ARGS__, NULL })

static const struct kv_issuer *corp(void)
{
	return &issuers_find(principals_issuers(kv_principals(d.kv)), T("corp"))->is;
}

static const char *principals_of_rules(void)
{
	static char names[64];
	struct kv_rule rule;
	int size = 0;

	names[0] = '\0';
	for (struct reader r = reader_of(corp()->rules); r.left > 0 && kv_rule_get(&r, &rule);)
		size +=
		    snprintf(names + size, sizeof(names) - (size_t)size, "%.*s,", (int)rule.principal.size,
			rule.principal.size > 0 ? (const char *)rule.principal.data : "");
	return names;
}

/* Returns the name of the principal, or NULL. */
static const char *identify_at(uint64_t wall_ms, struct kv_bearer bearer, struct kv_person person)
{
	static char name[64];
	struct principals *all = principals_copy(kv_principals(d.kv));
	struct buf encoded = { 0 }, credential = { 0 };
	struct kv_caller caller;
	struct bytes found;
	bool is_known;

	kv_person_put(&encoded, &person);
	bearer.person = buf_bytes(&encoded);
	wire_put_u8(&credential, CREDENTIAL_JWT);
	kv_bearer_put(&credential, &bearer);
	principals_tell_time(all, wall_ms);
	is_known = principals_identify(all, buf_bytes(&credential), &caller);
	assert_int_equal(is_known, caller.principal != 0);
	found = principal_by_number(all, caller.principal)->is.name;
	snprintf(name, sizeof(name), "%.*s", (int)found.size, found.data);
	principals_free(all);
	buf_free(&encoded);
	buf_free(&credential);
	return is_known ? name : NULL;
}

static enum err put_key_as(const char *principal, struct kv_person person)
{
	struct buf encoded = { 0 }, txn = { 0 }, command = { 0 };
	enum err e;

	kv_person_put(&encoded, &person);
	kv_put_step(&steps, T("k"), T("v"), NONE);
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	kv_command_put(
	    &command, &(struct kv_command){ KV_GENERATION | KV_PERSON, stored(principal)->number,
			  stored(principal)->generation, buf_bytes(&encoded), .txn = buf_bytes(&txn) });
	e = drive_command(&d, buf_bytes(&command), true)->error;
	buf_clear(&steps);
	buf_free(&encoded);
	buf_free(&txn);
	buf_free(&command);
	return e;
}

static enum err switch_setting(uint32_t bits, bool on)
{
	return write_step(STEP(PUT_SETTINGS, .limit = bits, .number = on ? bits : 0));
}

static void an_issuer_needs_its_level_its_principals_and_an_audience_of_its_own(void **state)
{
	const char *const none[] = { NULL };
	char name[16];

	(void)state;
	lead_at_level(1, FEATURE_LEVEL_ISSUERS - 1);
	enrol("ops", WRITER);
	assert_int_equal(PUT_CORP("ops"), ERR_BAD_REQUEST);
	assert_int_equal(put_key_as("ops", (struct kv_person){ T("corp"), 1, T("ann") }), ERR_BAD_REQUEST);
	drive_raise(&d, FEATURE_LEVEL_ISSUERS);
	assert_int_equal(PUT_CORP(KV_ANONYMOUS), ERR_BAD_REQUEST);
	assert_int_equal(PUT_CORP("ops", "nobody"), ERR_NO_PRINCIPAL);
	assert_int_equal(d.result.present, 2);
	assert_int_equal(PUT_CORP("ops"), ERR_OK);
	assert_int_equal(put_issuer("twin", "a", none), ERR_AUDIENCE_IN_USE);
	for (int i = 1; i <= KV_ISSUERS_MAX; i++) {
		snprintf(name, sizeof(name), "i%d", i);
		assert_int_equal(put_issuer(name, name, none), i < KV_ISSUERS_MAX ? ERR_OK : ERR_TOO_LARGE);
	}
	assert_int_equal(PUT_CORP("ops", "ops"), ERR_OK);
	drive_reopen(&d);
	assert_int_equal(read_step(PLAIN(LIST_ISSUERS, )), ERR_OK);
	assert_int_equal(drive_step(&d.result, 0).count, KV_ISSUERS_MAX);
	assert_int_equal(principals_count(kv_principals(d.kv)), 1);
	assert_int_equal(principals_revision(kv_principals(d.kv)), 1);
}

static void a_verdict_ends_with_its_time_and_with_any_change_of_its_issuer(void **state)
{
	struct kv_person ann = { T("corp"), 0, T("ann") };
	struct kv_bearer bearer = { .expires_ms = 1000 };

	(void)state;
	lead(1);
	protect();
	enrol("ops", WRITER);
	PUT_CORP("ops");
	ann.stamp = corp()->stamp;
	bearer.principal = stored("ops")->number;
	assert_int_equal(PUT_CORP("ops"), ERR_OK);
	assert_string_equal(identify_at(999, bearer, ann), "ops");
	assert_null(identify_at(1000, bearer, ann));
	assert_int_equal(put_key_as("ops", ann), ERR_OK);
	assert_int_equal(PUT_CORP("root", "ops"), ERR_OK);
	assert_null(identify_at(0, bearer, ann));
	assert_int_equal(put_key_as("ops", ann), ERR_UNAUTHENTICATED);
	ann.stamp = corp()->stamp;
	assert_int_equal(write_step(PLAIN(DELETE_ISSUER, .key = T("corp"))), ERR_OK);
	assert_int_equal(put_key_as("ops", ann), ERR_UNAUTHENTICATED);
	PUT_CORP("root", "ops");
	assert_null(identify_at(0, bearer, ann));
}

static void the_person_is_the_author(void **state)
{
	struct kv_record record;
	struct byline byline;

	(void)state;
	lead(1);
	enrol("ops", WRITER);
	assert_int_equal(
	    put_key_as("ops", (struct kv_person){ T("corp"), 1, bytes_of("a\0b", 3) }), ERR_BAD_REQUEST);
	assert_int_equal(put_key_as("ops", (struct kv_person){ T("corp"), 1, T("ann") }), ERR_OK);
	assert_true(drive_get(&d, T("k"), &record));
	byline = byline_of(record.byline);
	assert_true(bytes_equal(byline_author(&byline).name, T("ann")));
	assert_true(bytes_equal(byline_author(&byline).issuer, T("corp")));
}

static void rules_refuse_once_their_principal_is_deleted_or_made_an_admin_by_force(void **state)
{
	const struct kv_first_admins first = { T("cn"), .level = FEATURE_LEVEL_MOST };
	uint64_t stamp;

	(void)state;
	lead(1);
	enrol("a", WRITER);
	enrol("b", WRITER);
	enrol("c", (struct kv_principal){ .certificate = T("cn") });
	enrol("stays", WRITER);
	write_step(PLAIN(ADD_USER, .key = T("user")));
	PUT_CORP("a", "stays", "b", "a", "user", "c");
	stamp = corp()->stamp;
	write_step(PLAIN(DELETE_PRINCIPAL, .key = T("a")));
	enrol("a", WRITER);
	write_step(PLAIN(DELETE_USER, .key = T("user")));
	assert_string_equal(principals_of_rules(), ",stays,b,,,c,");
	assert_int_equal(corp()->stamp, stamp);
	d.caller = CALLER_NODE;
	enrol("b", (struct kv_principal){ .admin = 1 });
	assert_string_equal(principals_of_rules(), ",stays,,,,c,");
	assert_true(corp()->stamp > stamp);

	struct principals *all = principals_copy(kv_principals(d.kv));
	struct buf rows = { 0 };
	struct kv_rule rule;

	first_admins_put_rows(all, &first, 99, &rows);
	principals_take_rows(all, buf_bytes(&rows));
	struct reader rest = reader_of(principals_issuers(all)->list[0].is.rules);

	assert_true(principal_by_name(all, T("c"))->admin);
	assert_int_equal(principals_issuers(all)->list[0].is.stamp, 99);
	for (int i = 0; i < 6; i++)
		assert_true(kv_rule_get(&rest, &rule) && (rule.number != 0) == (i == 1));
	principals_free(all);
	buf_free(&rows);
}

static void a_jwt_of_etcd_names_only_a_user_and_needs_the_setting_and_the_revision(void **state)
{
	const struct kv_bearer bearer = { .expires_ms = UINT64_MAX };

	(void)state;
	lead(1);
	protect();
	write_step(PLAIN(ADD_USER, .key = T("app")));
	assert_null(identify_at(0, bearer, (struct kv_person){ NONE, 2, T("app") }));
	switch_setting(CLUSTER_ETCD_JWTS, true);
	assert_string_equal(identify_at(0, bearer, (struct kv_person){ NONE, 2, T("app") }), "app");
	assert_null(identify_at(0, bearer, (struct kv_person){ NONE, 1, T("app") }));
	assert_null(identify_at(0, bearer, (struct kv_person){ NONE, 2, T("root") }));
	assert_null(identify_at(0, bearer, (struct kv_person){ NONE, 2, T(KV_ANONYMOUS) }));
	assert_int_equal(put_key_as("app", (struct kv_person){ NONE, 1, T("app") }), ERR_UNAUTHENTICATED);
}

static void an_admin_remains_that_needs_no_issuer_and_no_refused_password(void **state)
{
	(void)state;
	lead(1);
	protect();
	write_about(STEP(PUT_PRINCIPAL, .key = T("sso"), .options = KV_NEW_TOKEN),
	    (struct kv_principal){ .admin = 1, .traits = TRAIT_NO_TOKEN });
	assert_int_equal(PUT_CORP("sso"), ERR_OK);
	assert_int_equal(write_step(PLAIN(DELETE_PRINCIPAL, .key = T("root"))), ERR_NO_ADMIN);
	write_step(PLAIN(ADD_USER, .key = T("boss"), .value = T(HASH)));
	write_step(PLAIN(GRANT_ROLE, .key = T("boss"), .value = T(KV_ROOT)));
	assert_int_equal(switch_setting(CLUSTER_REFUSE_PASSWORDS, true), ERR_OK);
	assert_int_equal(write_step(PLAIN(DELETE_PRINCIPAL, .key = T("root"))), ERR_NO_ADMIN);
	assert_int_equal(switch_setting(CLUSTER_ETCD_JWTS, true), ERR_OK);
	assert_int_equal(write_step(PLAIN(DELETE_PRINCIPAL, .key = T("root"))), ERR_OK);
	d.caller = (struct kv_caller){ stored("boss")->number, stored("boss")->generation };
	assert_int_equal(switch_setting(CLUSTER_ETCD_JWTS, false), ERR_NO_ADMIN);
	assert_int_equal(switch_setting(CLUSTER_ETCD_JWTS | CLUSTER_REFUSE_PASSWORDS, false), ERR_OK);
	assert_int_equal(switch_setting(CLUSTER_REFUSE_PASSWORDS, true), ERR_NO_ADMIN);
}

/* --- waiters --- */

#define HOLDER 1
#define WAITER 2
#define NEXT 3
#define EXPIRY_MS 5000

static enum err wait_with(uint64_t lease, struct bytes credential)
{
	struct buf sign_on = { 0 };
	enum err e;

	sign_on_put(&sign_on, credential);
	e = write_step(STEP(LOCK, .key = T("job"), .value = T("v"), .lease = lease, .wait_ms = 60000,
	    .after = buf_bytes(&sign_on)));
	buf_free(&sign_on);
	return e;
}

static enum err wait_with_jwt(uint64_t expires_ms)
{
	struct buf person = { 0 }, credential = { 0 };
	enum err e;

	kv_person_put(&person, &(struct kv_person){ T("corp"), corp()->stamp, T("ann") });
	wire_put_u8(&credential, CREDENTIAL_JWT);
	kv_bearer_put(
	    &credential, &(struct kv_bearer){ stored("ops")->number, expires_ms, 0, buf_bytes(&person) });
	e = wait_with(WAITER, buf_bytes(&credential));
	buf_free(&person);
	buf_free(&credential);
	return e;
}

/* The caller is ops, an admin whose token expires. It has three leases, of which one holds the lock. */
static void hold_lock(unsigned level)
{
	lead_at_level(1, level);
	protect();
	enrol("ops", (struct kv_principal){ .admin = 1, .traits = TRAIT_EXPIRES, .expires_ms = EXPIRY_MS });
	assert_int_equal(PUT_CORP("ops"), ERR_OK);
	act_as("ops");
	for (uint64_t lease = HOLDER; lease <= NEXT; lease++)
		grant(lease, 600000);
	assert_int_equal(wait_with(HOLDER, NONE), ERR_OK);
}

/* NEXT joins the line, and HOLDER lets go at this time. Returns who gets the lock. Then all is as after hold_lock(). */
static uint64_t hand_over_at(uint64_t wall_ms)
{
	struct kv_lock lock;
	struct reader r;

	assert_int_equal(wait_with(NEXT, NONE), ERR_OK);
	drive_reopen(&d);
	d.wall_ms = wall_ms;
	assert_int_equal(write_step(STEP(REVOKE, .lease = HOLDER)), ERR_OK);
	assert_int_equal(read_step(STEP(GET_LOCK, .key = T("job"))), ERR_OK);
	r = reader_of(drive_step(&d.result, 0).records);
	assert_true(kv_lock_get(&r, &lock) && bytes_equal(lock.value, T("v")));
	for (uint64_t lease = NEXT; lease >= HOLDER; lease--) {
		write_step(STEP(REVOKE, .lease = lease));
		grant(lease, 600000);
	}
	assert_int_equal(wait_with(HOLDER, NONE), ERR_OK);
	return lock.lease;
}

static void a_waiter_loses_its_place_with_its_jwt(void **state)
{
	(void)state;
	hold_lock(FEATURE_LEVEL_WAITER_SIGN_ONS - 1);
	assert_int_equal(wait_with_jwt(100), ERR_BAD_REQUEST);
	drive_raise(&d, FEATURE_LEVEL_WAITER_SIGN_ONS);
	assert_int_equal(wait_with_jwt(100), ERR_OK);
	assert_int_equal(hand_over_at(99), WAITER);
	wait_with_jwt(100);
	assert_int_equal(hand_over_at(100), NEXT);
	/* The same request with a renewed token. */
	wait_with_jwt(200);
	wait_with_jwt(300);
	assert_int_equal(hand_over_at(200), WAITER);
	wait_with_jwt(UINT64_MAX);
	assert_int_equal(PUT_CORP("ops", "ops"), ERR_OK);
	assert_int_equal(hand_over_at(200), NEXT);
	wait_with_jwt(UINT64_MAX);
	assert_int_equal(write_step(PLAIN(DELETE_ISSUER, .key = T("corp"))), ERR_OK);
	assert_int_equal(hand_over_at(200), NEXT);
}

static void a_waiter_loses_its_place_with_its_token_or_login_while_access_control_is_on(void **state)
{
	static const uint8_t login[1 + (3 * sizeof(uint64_t))] = { CREDENTIAL_LOGIN };

	(void)state;
	hold_lock(FEATURE_LEVEL_MOST);
	wait_with(WAITER, credential_for("ops"));
	assert_int_equal(hand_over_at(EXPIRY_MS - 1), WAITER);
	wait_with(WAITER, credential_for("ops"));
	assert_int_equal(hand_over_at(EXPIRY_MS), NEXT);
	wait_with(WAITER, bytes_of(login, sizeof(login)));
	assert_int_equal(hand_over_at(EXPIRY_MS), WAITER);
	wait_with(WAITER, bytes_of(login, sizeof(login)));
	assert_int_equal(switch_setting(CLUSTER_REFUSE_PASSWORDS, true), ERR_OK);
	assert_int_equal(hand_over_at(EXPIRY_MS), NEXT);
	assert_int_equal(switch_setting(CLUSTER_REFUSE_PASSWORDS, false), ERR_OK);
	wait_with(WAITER, bytes_of(login, sizeof(login)));
	assert_int_equal(write_step(PLAIN(REVOKE_LOGINS, .key = NONE)), ERR_OK);
	assert_int_equal(hand_over_at(EXPIRY_MS), NEXT);
	wait_with(WAITER, credential_for("ops"));
	assert_int_equal(write_step(STEP(SET_ACCESS, .number = 0)), ERR_OK);
	assert_int_equal(hand_over_at(EXPIRY_MS), WAITER);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_issuer_needs_its_level_its_principals_and_an_audience_of_its_own),
		TEST(a_verdict_ends_with_its_time_and_with_any_change_of_its_issuer),
		TEST(the_person_is_the_author),
		TEST(rules_refuse_once_their_principal_is_deleted_or_made_an_admin_by_force),
		TEST(a_jwt_of_etcd_names_only_a_user_and_needs_the_setting_and_the_revision),
		TEST(an_admin_remains_that_needs_no_issuer_and_no_refused_password),
		TEST(a_waiter_loses_its_place_with_its_jwt),
		TEST(a_waiter_loses_its_place_with_its_token_or_login_while_access_control_is_on),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
