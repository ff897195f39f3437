/* What [access] first_admin does to an empty state, and to a restored one that has principals already. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/kit_names.h"
#include "tests/common/hex.h"
#include "tests/common/kv_case.h"
#include "worker/kv/access/first_admins.h"

static const uint8_t digest[KV_DIGEST_BYTES] = { 9 };

/* The state is opened again, so the tests see what is stored. Returns the report, as "name=principal " for each. */
static const char *protect(const char *names)
{
	static char text[256];
	struct buf report = { 0 }, words = { 0 };

	assert_int_equal(kv_protect_move(d.kv, T(names), &report), ERR_OK);
	drive_reopen(&d);
	for (struct reader r = reader_of(buf_bytes(&report)); r.left > 0; buf_append_text(&words, " ")) {
		buf_append(&words, wire_get_bytes(&r));
		buf_append_text(&words, "=");
		buf_append(&words, wire_get_bytes(&r));
	}
	snprintf(text, sizeof(text), "%s", buf_text(&words));
	buf_free(&report);
	buf_free(&words);
	return text;
}

static void put_principal(const char *name, struct kv_principal p)
{
	struct buf value = { 0 };

	kv_principal_put(&value, &p);
	kv_step_put(&steps, &(struct kv_step){ STEP_PUT_PRINCIPAL, T(name), .value = buf_bytes(&value) });
	assert_int_equal(write_steps()->error, ERR_OK);
	buf_free(&value);
}

static void let_anonymous_read(void)
{
	struct buf grants = { 0 };

	kv_grant_put(&grants, &(struct kv_grant){ REALM_KEYS, RIGHT_READ, .prefix = T("k") });
	put_principal(KV_ANONYMOUS, (struct kv_principal){ .grants = buf_bytes(&grants) });
	buf_free(&grants);
}

static enum err read_key(void)
{
	kv_step_put(&steps, &(struct kv_step){ STEP_GET, .key = T("k") });
	return (enum err)drive_read(&d, &steps)->error;
}

static const struct principal *named(const char *name)
{
	const struct principal *p = principal_by_name(kv_principals(d.kv), T(name));

	assert_non_null(p);
	return p;
}

static void expect_first_admin(const char *name, const char *certificate)
{
	const struct principal *p = named(name);

	assert_ptr_equal(principal_by_certificate(kv_principals(d.kv), T(certificate)), p);
	assert_ptr_equal(principal_by_number(kv_principals(d.kv), p->is.number), p);
	assert_true(p->admin);
	assert_int_equal(p->is.digest.size + p->is.password.size, 0);
}

static int setup(void **state)
{
	case_setup(state);
	drive_raise(&d, FEATURE_LEVEL_MOST);
	return 0;
}

static void each_name_makes_one_admin(void **state)
{
	(void)state;
	protect(" a ,, b c,a,d, ");
	expect_first_admin("nodes", "a");
	expect_first_admin("admin", "b c");
	expect_first_admin("admin-2", "d");
	assert_int_equal(principals_count(kv_principals(d.kv)), 3);
}

static void an_open_state_is_closed_only_with_names(void **state)
{
	(void)state;
	let_anonymous_read();
	protect("");
	assert_int_equal(principals_enforced(kv_principals(d.kv)), 0);
	protect("a");
	assert_int_equal(read_key(), ERR_UNAUTHENTICATED);
	assert_int_equal(principals_settings(kv_principals(d.kv)), CLUSTER_STRICT_RIGHTS);
}

static void a_protected_state_keeps_its_choices(void **state)
{
	(void)state;
	let_anonymous_read();
	put_principal("root",
	    (struct kv_principal){ .admin = 1, .digest = { digest, sizeof(digest) }, .certificate = T("a") });
	kv_step_put(&steps, &(struct kv_step){ STEP_SET_ACCESS, .flags = KV_EXTENDED, .number = 1 });
	assert_int_equal(write_steps()->error, ERR_OK);
	protect("a, b");
	expect_first_admin("admin", "b");
	assert_int_equal(named("root")->is.digest.size, sizeof(digest));
	assert_int_equal(read_key(), ERR_OK);
	assert_int_equal(principals_settings(kv_principals(d.kv)), 0);
}

static void a_principal_with_the_same_name_gains_nothing(void **state)
{
	(void)state;
	put_principal("nodes", (struct kv_principal){ .digest = { digest, sizeof(digest) } });
	protect("a");
	assert_false(named("nodes")->admin);
	expect_first_admin("nodes-2", "a");
}

static void a_principal_with_the_certificate_keeps_its_number_and_loses_its_token(void **state)
{
	(void)state;
	put_principal(
	    "app", (struct kv_principal){ .digest = { digest, sizeof(digest) }, .certificate = T("a") });
	d.caller = (struct kv_caller){ named("app")->is.number, named("app")->is.generation };
	protect("a");
	expect_first_admin("app", "a");
	assert_int_equal(named("app")->is.number, d.caller.principal);
	assert_int_equal(read_key(), ERR_UNAUTHENTICATED);
}

static void change_as_admin(const char *admin, struct kv_step step)
{
	d.caller = (struct kv_caller){ named(admin)->is.number, named(admin)->is.generation };
	kv_step_put(&steps, &step);
	assert_int_equal(write_steps()->error, ERR_OK);
}

static void a_name_that_was_taken_away_stays_away_through_any_number_of_restores(void **state)
{
	(void)state;
	assert_string_equal(protect("a, b, c"), "a=nodes b=admin c=admin-2 ");
	change_as_admin("nodes", (struct kv_step){ STEP_DELETE_PRINCIPAL, .key = T("admin") });
	put_principal(
	    "admin-2", (struct kv_principal){ .digest = { digest, sizeof(digest) }, .certificate = T("c") });
	assert_string_equal(protect("a"), "");
	assert_string_equal(protect("a, b, c, d"), "b= c= d=admin ");
	assert_null(principal_by_certificate(kv_principals(d.kv), T("b")));
	assert_false(named("admin-2")->admin);
	change_as_admin("nodes", (struct kv_step){ STEP_DELETE_PRINCIPAL, .key = T("admin") });
	assert_string_equal(protect("d, b"), "d= b= ");
}

static void an_open_state_gets_all_its_admins_back(void **state)
{
	(void)state;
	protect("a, b");
	change_as_admin("nodes", (struct kv_step){ STEP_SET_ACCESS, .flags = KV_EXTENDED });
	change_as_admin("nodes", (struct kv_step){ STEP_DELETE_PRINCIPAL, .key = T("admin") });
	assert_string_equal(protect("a, b"), "b=admin ");
}

static void a_cluster_of_init_from_before_the_record_keeps_its_admin_away(void **state)
{
	(void)state;
	drive_raise(&d, FEATURE_LEVEL_SETTINGS);
	protect(KIT_NODE_URI ", " KIT_ADMIN_URI);
	assert_int_equal(principals_first_names(kv_principals(d.kv)).size, 0);
	change_as_admin("nodes", (struct kv_step){ STEP_DELETE_PRINCIPAL, .key = T("admin") });
	drive_raise(&d, FEATURE_LEVEL_MOST);
	assert_string_equal(protect(KIT_NODE_URI ", " KIT_ADMIN_URI ", new"), KIT_ADMIN_URI "= new=admin ");
	assert_int_equal(principals_settings(kv_principals(d.kv)), CLUSTER_STRICT_RIGHTS);
}

/* Every version must make the same rows of entry 1, or the state hashes differ. */
static void the_rows_keep_their_bytes(void **state)
{
	struct buf rows = { 0 };

	(void)state;
	first_admins_put_rows(kv_principals(d.kv),
	    &(struct kv_first_admins){ T("kv, op"), CLUSTER_SHOW_AUTHORS, .level = 15 }, 1, &rows);
	expect_hex(buf_bytes(&rows),
	    "050000006e6f6465733100000001050000006e6f6465730000000000000c00" /* nodes */
	    "010000000000000001000000000000000100000000020000006b7600000000"
	    "0500000061646d696e31000000010500000061646d696e0100000000000c00" /* admin */
	    "010000000000000001000000000000000100000000020000006f7000000000"
	    "0100000021020000000101" /* the switch */
	    "0100000007020000000101" /* the settings */);
	buf_clear(&rows);
	first_admins_put_rows(kv_principals(d.kv),
	    &(struct kv_first_admins){ T("kv, op"), CLUSTER_SHOW_AUTHORS, .level = 16 }, 1, &rows);
	expect_hex(bytes_of(rows.data + rows.size - 49, 49),
	    "010000000912000000010000000000000000050000006b762c6f70" /* the names */
	    "0100000021020000000101"
	    "0100000007020000000105");
	buf_free(&rows);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(each_name_makes_one_admin, setup, case_teardown),
		cmocka_unit_test_setup_teardown(
		    an_open_state_is_closed_only_with_names, setup, case_teardown),
		cmocka_unit_test_setup_teardown(a_protected_state_keeps_its_choices, setup, case_teardown),
		cmocka_unit_test_setup_teardown(
		    a_principal_with_the_same_name_gains_nothing, setup, case_teardown),
		cmocka_unit_test_setup_teardown(
		    a_principal_with_the_certificate_keeps_its_number_and_loses_its_token, setup,
		    case_teardown),
		cmocka_unit_test_setup_teardown(the_rows_keep_their_bytes, setup, case_teardown),
		cmocka_unit_test_setup_teardown(
		    a_name_that_was_taken_away_stays_away_through_any_number_of_restores, setup,
		    case_teardown),
		cmocka_unit_test_setup_teardown(an_open_state_gets_all_its_admins_back, setup, case_teardown),
		TEST(a_cluster_of_init_from_before_the_record_keeps_its_admin_away),
	};

	return cmocka_run_group_tests_name("first_admins", tests, NULL, NULL);
}
