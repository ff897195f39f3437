#include <openssl/x509.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/tls_case.h"
#include "worker/consensus/peers/roster.h"

static struct conf *conf;
static struct raft_config config;

static void set(const char *section, const char *name, const char *value)
{
	struct buf why = { 0 };

	assert_int_equal(conf_set(conf, section, name, value, &why), ERR_OK);
}

static void put_member(struct buf *to, uint64_t incarnation, uint8_t roles, const char *id, const char *peer)
{
	raft_member_put(to,
	    &(struct raft_member){
		.incarnation = incarnation, .roles = roles, .id = bytes_text(id), .peer = bytes_text(peer) });
}

static int set_up(void **state)
{
	struct buf b = { 0 };
	struct blob *data;

	(void)state;
	conf = conf_new();
	set("node", "id", "n1");
	put_member(&b, 1, RAFT_VOTER, "n1", "one:9000");
	put_member(&b, 2, RAFT_VOTER, "n2", "two:9000");
	put_member(&b, 3, RAFT_GONE, "n3", "three:9000");
	data = blob_new(buf_bytes(&b));
	assert_true(raft_config_get(&config, 1, data));
	blob_unref(data);
	buf_free(&b);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	conf_free(conf);
	raft_config_free(&config);
	return 0;
}

static enum hello_verdict shows(const char *name, const char *id, uint64_t incarnation)
{
	const struct peer_hello hello = {
		.id = bytes_text(id), .incarnation = incarnation, .peer = bytes_text("www:9000")
	};
	const struct peer_evidence e = { NULL, true, tls_case_certificate(name, NULL), "192.0.2.1:5", NULL,
		false };
	enum hello_verdict v = roster_identify(conf, &config, &hello, &e);

	X509_free(e.certificate);
	return v;
}

static void a_certificate_names_the_member_or_is_listed(void **state)
{
	(void)state;
	assert_int_equal(shows("n2", "n2", 2), HELLO_WELCOME);
	assert_int_equal(shows("two", "n2", 2), HELLO_WELCOME);
	assert_int_equal(shows("n3", "n3", 3), HELLO_WELCOME);
	assert_int_equal(shows("n2", "visitor", 9), HELLO_WELCOME);
	assert_int_equal(shows("n3", "n2", 2), HELLO_UNNAMED);
	assert_int_equal(shows("www", "n2", 2), HELLO_UNNAMED);
	assert_int_equal(shows("www", "www", 9), HELLO_UNNAMED);
	assert_int_equal(shows("n3", "n3", 2), HELLO_IMPOSTOR);
	set("peer", "tls_names", "n4, , *.db.example");
	assert_int_equal(shows("n4", "n4", 9), HELLO_WELCOME);
	assert_int_equal(shows("a.db.example", "n2", 2), HELLO_WELCOME);
	assert_int_equal(shows("adb.example", "n4", 9), HELLO_UNNAMED);
}

static void a_common_name_does_not_count(void **state)
{
	X509 *x = tls_case_certificate("n2", NULL);

	(void)state;
	X509_EXTENSION_free(X509_delete_ext(x, 0));
	assert_false(tls_names_any(x, "n2"));
	X509_free(x);
}

static enum hello_verdict answers(const char *dialed, const char *id, const char *claimed)
{
	const struct peer_hello hello = {
		.id = bytes_text(id), .incarnation = 9, .peer = bytes_text(claimed)
	};

	return roster_identify(
	    conf, &config, &hello, &(struct peer_evidence){ dialed, true, NULL, NULL, dialed, false });
}

static void another_node_must_claim_the_address_that_was_dialed(void **state)
{
	(void)state;
	assert_int_equal(answers("two:9000", "n2", "10.0.0.2:9000"), HELLO_WELCOME);
	assert_int_equal(answers("two:9000", "n1", "one:9000"), HELLO_DIVERTED);
	assert_int_equal(answers("two:9000", "n4", "four:9000"), HELLO_DIVERTED);
	assert_int_equal(answers("two:9000", "n4", "two:9000"), HELLO_WELCOME);
	assert_int_equal(answers("three:9000", "n4", "10.0.0.3:9000"), HELLO_WELCOME);
}

static enum hello_verdict shows_at(const char *name, const char *route)
{
	const struct peer_evidence e = { route, true, tls_case_certificate(name, NULL), "192.0.2.1:5", route,
		true };
	enum hello_verdict v = roster_identify(conf, &config, &(struct peer_hello){ .incarnation = 9 }, &e);

	X509_free(e.certificate);
	return v;
}

static void a_dialed_host_is_compared_with_its_certificate_as_in_go(void **state)
{
	(void)state;
	set("peer", "tls_by_address", "yes");
	assert_int_equal(shows_at("a.test", "A.Test.:1"), HELLO_WELCOME);
	assert_int_equal(shows_at("a.test.", "a.test.:1"), HELLO_WELCOME);
	assert_int_equal(shows_at("a.test", "a.test..:1"), HELLO_UNNAMED);
	assert_int_equal(shows_at("a.test", "b.test.:1"), HELLO_UNNAMED);
	assert_int_equal(shows_at("fe80::1", "[fe80::1%25lo]:1"), HELLO_UNNAMED);
	assert_int_equal(shows_at("*.etcd", "n1.etcd:1"), HELLO_UNNAMED);
	conf->etcd_process = true;
	assert_int_equal(shows_at("*.etcd", "n1.etcd:1"), HELLO_WELCOME);
	assert_int_equal(shows_at("*.etcd", "n1.other:1"), HELLO_UNNAMED);
	conf->etcd_process = false;
}

static enum peer_fit fit_of(const char *dialed, uint64_t incarnation, const char *id, const char *claimed)
{
	const struct peer_hello hello = {
		.id = bytes_text(id), .incarnation = incarnation, .peer = bytes_text(claimed)
	};

	return roster_fit(conf, &config, &hello, bytes_text(dialed));
}

static void only_its_incarnation_ends_the_search_for_a_member(void **state)
{
	(void)state;
	assert_int_equal(fit_of("two:9000", 2, "renamed", "one:9000"), FIT_MEMBER);
	assert_int_equal(fit_of("TWO.:9000", 2, "n2", "two:9000"), FIT_MEMBER);
	assert_int_equal(fit_of("two:9000", 9, "n2", "10.0.0.2:9000"), FIT_POSSIBLE);
	assert_int_equal(fit_of("two:9000", 1, "n1", "Two.:9000"), FIT_POSSIBLE);
	assert_int_equal(fit_of("three:9000", 1, "n1", "one:9000"), FIT_POSSIBLE);
	assert_int_equal(fit_of("two:9000", 9, "n9", "two:9001"), FIT_STRANGER);
	assert_int_equal(fit_of("two:9000", 3, "n3", "two:9000"), FIT_STRANGER);
	assert_int_equal(fit_of("two:9000", 1, "renamed", "nine:9000"), FIT_OTHER_MEMBER);
	assert_int_equal(fit_of("two:9000", 9, "n1", "nine:9000"), FIT_OTHER_MEMBER);
	assert_int_equal(fit_of("two:9000", 9, "n9", "one:9000"), FIT_OTHER_MEMBER);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    only_its_incarnation_ends_the_search_for_a_member, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    a_dialed_host_is_compared_with_its_certificate_as_in_go, set_up, tear_down),
		cmocka_unit_test(a_common_name_does_not_count),
		cmocka_unit_test_setup_teardown(
		    a_certificate_names_the_member_or_is_listed, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    another_node_must_claim_the_address_that_was_dialed, set_up, tear_down),
	};

	return cmocka_run_group_tests_name("roster", tests, NULL, NULL);
}
