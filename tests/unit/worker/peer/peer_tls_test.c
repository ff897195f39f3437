#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/common/peer_net.h"
#include "tests/common/tls_case.h"

static void protect(struct member *m, const char *secrets, bool optional)
{
	peer_protect(m->transport, secrets == NULL ? NULL : tls_case_secrets(secrets), optional);
}

static bool has_outcome(void)
{
	return A->dialed > 0 || A->refused > 0 || A->unanswered[0] != '\0';
}

/* A dials B. */
static void meet(const char *of_a, bool a_optional, const char *of_b, bool b_optional)
{
	protect(net_open(0), of_a, a_optional);
	protect(net_open(1), of_b, b_optional);
	net_speak(A);
	net_speak(B);
	net_dial(A, B);
	net_await(has_outcome);
}

static void who_connects_to_whom(void **state)
{
	static const struct {
		const char *a;
		bool a_optional;
		const char *b;
		bool b_optional;
		size_t plain, tls;
	} cases[] = {
		{ "1", false, "1", false, 0, 1 },
		{ "1", false, "21", false, 0, 1 },
		{ "21", false, "1", false, 0, 0 },
		{ NULL, false, "1", false, 0, 0 },
		{ "1", false, NULL, false, 0, 0 },
		{ NULL, false, "1", true, 1, 0 },
		{ "1", true, NULL, false, 1, 0 },
		{ "1", true, "1", true, 0, 1 },
		{ "1", true, "2", true, 1, 0 },
		{ "1", true, "2", false, 0, 0 },
		{ "1", false, "2", true, 0, 0 },
	};

	(void)state;
	for (size_t i = 0; i < countof(cases); i++) {
		meet(cases[i].a, cases[i].a_optional, cases[i].b, cases[i].b_optional);
		assert_int_equal(peer_connections(A->transport).plain, cases[i].plain);
		assert_int_equal(peer_connections(A->transport).tls, cases[i].tls);
		assert_int_equal(B->accepted, cases[i].plain + cases[i].tls);
		net_close(A);
		net_close(B);
	}
}

static bool is_shut_out(void)
{
	return B->lost == 1 && strstr(A->unanswered, "secret") != NULL;
}

static void an_accepted_connection_ends_with_its_secret(void **state)
{
	(void)state;
	meet("1", false, "21", false);
	protect(B, "2", false);
	net_await(is_shut_out);
}

static void a_dialed_connection_ends_with_its_secret(void **state)
{
	(void)state;
	meet("1", false, "1", false);
	protect(A, "2", false);
	net_await(is_shut_out);
}

static void a_node_with_a_false_identity_is_told_nothing(void **state)
{
	(void)state;
	net_speak(net_open(0));
	net_speak(net_open(1));
	B->identifies = HELLO_UNNAMED;
	net_dial(A, B);
	net_await(has_outcome);
	assert_int_equal(A->dialed + A->refused + B->accepted + B->judged, 0);
}

/* A node that starts listens long before it accepts. */
static void a_slow_node_is_not_dialed_in_plain_text(void **state)
{
	struct peer_options o = net_quick();
	int listener = net_listen(), fd;
	uint8_t first;

	(void)state;
	o.hello = span_ms(100);
	protect(net_open_on(0, net_listen(), &o), "1", true);
	net_speak(A);
	net_dial(A, net_open_on(1, listener, &o));
	net_await(has_outcome);
	while ((fd = accept(listener, NULL, NULL)) != -1) {
		assert_true(recv(fd, &first, 1, MSG_DONTWAIT) != 1 || tls_stream_begins(first));
		close(fd);
	}
}

static bool has_dialed_twice(void)
{
	return A->dialed >= 2;
}

static void a_replaced_connection_is_no_failure_of_tls(void **state)
{
	struct bytes both[2];
	char *alias;

	(void)state;
	meet("1", true, "1", true);
	alias = xasprintf("localhost%s", strchr(B->address, ':'));
	both[0] = bytes_text(B->address);
	both[1] = bytes_text(alias);
	transport_set_peers(A->transport, both, 2);
	net_await(has_dialed_twice);
	A->unanswered[0] = '\0';
	net_turn_for(200);
	assert_string_equal(A->unanswered, "");
	assert_int_equal(peer_connections(A->transport).tls, 1);
	free(alias);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    a_slow_node_is_not_dialed_in_plain_text, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(
		    a_replaced_connection_is_no_failure_of_tls, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(who_connects_to_whom, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(
		    an_accepted_connection_ends_with_its_secret, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(
		    a_dialed_connection_ends_with_its_secret, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(
		    a_node_with_a_false_identity_is_told_nothing, net_setup, net_teardown),
	};

	return cmocka_run_group_tests_name("peer_tls", tests, NULL, NULL);
}
