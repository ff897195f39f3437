#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/common/peer_net.h"
#include "tests/common/tls_case.h"

/* A speaks no TLS, and B takes nothing else. B dials A in plain text. */

static struct member *open_reversing(size_t n, bool reverses)
{
	struct peer_options o = net_quick();

	o.reverses = reverses;
	return net_open_on(n, net_listen(), &o);
}

static void open_both(bool a_reverses, bool b_reverses)
{
	open_reversing(0, a_reverses);
	peer_protect(open_reversing(1, b_reverses)->transport, tls_case_secrets("1"), false);
	B->dials_plain = true;
}

static void dial_each_other(void)
{
	net_speak(A);
	net_speak(B);
	net_dial(A, B);
	net_dial(B, A);
}

static bool are_connected_both_ways(void)
{
	return A->dialed > A->unreachable && A->accepted > A->lost && B->dialed > B->unreachable &&
	       B->accepted > B->lost;
}

static bool have_frames(void)
{
	return A->frame_count == 1 && B->frame_count == 1;
}

static void frames_go_both_ways_although_only_one_can_dial(void **state)
{
	(void)state;
	open_both(true, true);
	dial_each_other();
	net_await(are_connected_both_ways);
	assert_true(net_send(A, B, "to B") && net_send(B, A, "to A"));
	net_await(have_frames);
	assert_memory_equal(B->frames.data + 1, "to B", 4);
	assert_int_equal(B->frame_from, A->hello.incarnation);
	assert_int_equal(peer_connections(B->transport).plain, 2);
}

static bool are_connected_again(void)
{
	return A->unreachable > 0 && A->lost > 0 && are_connected_both_ways();
}

static void a_reverse_connection_ends_with_its_protection_and_comes_back(void **state)
{
	(void)state;
	open_both(true, true);
	dial_each_other();
	net_await(are_connected_both_ways);
	peer_protect(A->transport, NULL, false);
	net_await(are_connected_again);
}

static bool has_one_direction(void)
{
	return B->dialed > 0 && A->unanswered[0] != '\0';
}

static void assert_one_direction(void)
{
	net_await(has_one_direction);
	net_turn_for(300);
	assert_int_equal(A->dialed + B->accepted, 0);
}

static void both_nodes_must_want_it(void **state)
{
	(void)state;
	for (int i = 0; i < 2; i++) {
		open_both(i == 0, i == 1);
		dial_each_other();
		assert_one_direction();
		net_close(A);
		net_close(B);
	}
}

/* B claims an address of 127.0.0.0/24, at which nothing listens. */
static void claim_closed_port(char last_digit)
{
	const struct sockaddr_in any = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	/* It has a port, so that no other test gets that, but it does not listen. */
	const int deaf = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	const struct peer_options o = net_quick();

	assert_int_equal(bind(deaf, (const struct sockaddr *)&any, sizeof(any)), 0);
	open_both(true, true);
	net_open_on(2, deaf, &o);
	C->address[strlen("127.0.0.")] = last_digit;
	B->hello.peer = bytes_text(C->address);
	dial_each_other();
	net_dial(A, C);
}

static void a_caller_cannot_stand_in_for_a_node_that_is_down(void **state)
{
	(void)state;
	claim_closed_port('2');
	assert_one_direction();
}

static void a_node_behind_a_closed_port_calls_from_its_own_host(void **state)
{
	(void)state;
	claim_closed_port('1');
	net_await(are_connected_both_ways);
}

static void a_caller_must_claim_the_address_that_fails(void **state)
{
	(void)state;
	open_both(true, true);
	B->hello.peer = bytes_text("127.0.0.1:1");
	dial_each_other();
	assert_one_direction();
}

static bool has_b_dialed(void)
{
	return B->dialed > 0;
}

/* A dials nobody at first, so it takes no reverse connection before the other has changed its mind. */
static void both_ends_judge_a_reverse_connection(void **state)
{
	(void)state;
	for (size_t i = 0; i < 2; i++) {
		open_both(true, true);
		net_speak(A);
		net_speak(B);
		net_dial(B, A);
		net_await(has_b_dialed);
		net.members[i].identifies = HELLO_UNNAMED;
		net_dial(A, B);
		net_await(has_one_direction);
		net_turn_for(300);
		assert_int_equal(B->accepted, 0);
		net_close(A);
		net_close(B);
	}
}

/* One hello may still be on its way, but a reverse connection that is refused comes again and again. */
static void assert_no_further_call_to_a(void)
{
	assert_int_not_equal(A->hellos, 0);
	for (int i = 0; i < 10 && A->hellos != 0; i++) {
		A->hellos = 0;
		net_turn_for(300);
	}
	assert_int_equal(A->hellos, 0);
}

/* An earlier version would take it for an ordinary connection, and close the first. */
static void none_is_dialed_to_a_node_that_does_not_offer_it(void **state)
{
	(void)state;
	open_both(false, true);
	dial_each_other();
	net_await(has_one_direction);
	assert_no_further_call_to_a();
}

static void none_is_dialed_if_both_can_dial(void **state)
{
	(void)state;
	open_reversing(0, true);
	open_reversing(1, true);
	dial_each_other();
	net_await(are_connected_both_ways);
	assert_no_further_call_to_a();
}

static bool was_a_called(void)
{
	return A->hellos != 0;
}

static void await_call_to_a(void)
{
	A->hellos = 0;
	net_await(was_a_called);
}

static bool has_b_lost_a(void)
{
	return B->lost > 0;
}

static void one_that_is_refused_or_ends_is_dialed_again(void **state)
{
	(void)state;
	open_both(true, true);
	dial_each_other();
	net_await(are_connected_both_ways);
	assert_no_further_call_to_a();
	transport_set_peers(A->transport, NULL, 0);
	net_await(has_b_lost_a);
	await_call_to_a();
	await_call_to_a();
	net_dial(A, B);
	net_await(are_connected_both_ways);
}

static bool has_c_dialed(void)
{
	return C->dialed > 0;
}

static void a_caller_cannot_take_the_place_of_a_connection_that_is_up(void **state)
{
	(void)state;
	open_both(true, true);
	dial_each_other();
	net_await(are_connected_both_ways);
	open_reversing(2, true)->hello.peer = bytes_text(B->address);
	net_speak(C);
	net_dial(C, A);
	net_await(has_c_dialed);
	await_call_to_a();
	net_turn_for(300);
	assert_int_equal(C->accepted, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    a_node_behind_a_closed_port_calls_from_its_own_host, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(
		    frames_go_both_ways_although_only_one_can_dial, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(
		    a_reverse_connection_ends_with_its_protection_and_comes_back, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(both_nodes_must_want_it, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(
		    a_caller_cannot_stand_in_for_a_node_that_is_down, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(
		    a_caller_must_claim_the_address_that_fails, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(
		    both_ends_judge_a_reverse_connection, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(
		    none_is_dialed_to_a_node_that_does_not_offer_it, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(none_is_dialed_if_both_can_dial, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(
		    one_that_is_refused_or_ends_is_dialed_again, net_setup, net_teardown),
		cmocka_unit_test_setup_teardown(
		    a_caller_cannot_take_the_place_of_a_connection_that_is_up, net_setup, net_teardown),
	};

	return cmocka_run_group_tests_name("peer_reverse", tests, NULL, NULL);
}
