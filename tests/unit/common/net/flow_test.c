#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <arpa/inet.h>
#include <cmocka.h>

#include "common/net/flow.h"

static uint64_t flow_at(const char *address)
{
	struct in6_addr ip;

	assert_int_equal(inet_pton(AF_INET6, address, &ip), 1);
	return flow_of_address(&ip);
}

static void expect_name(uint64_t flow, const char *name)
{
	const struct flow_name found = flow_name(flow);

	assert_string_equal(found.text, name);
}

static void test_an_address_is_read_from_its_flow(void **state)
{
	(void)state;
	expect_name(flow_at("::ffff:192.0.2.1"), "192.0.2.1");
	expect_name(flow_at("2001:db8:1:2:3:4:5:6"), "2001:db8:1:2::/64");
	expect_name(flow_at("::1"), "::1");
	expect_name(flow_at("::"), "unix");
	expect_name(FLOW_NONE, "this node");
}

static void test_one_network_of_ipv6_is_one_flow(void **state)
{
	(void)state;
	assert_int_equal(flow_at("2001:db8::1"), flow_at("2001:db8::ffff:2"));
	assert_int_not_equal(flow_at("2001:db8::1"), flow_at("2001:db8:0:1::1"));
	assert_int_not_equal(flow_at("::ffff:127.0.0.1"), flow_at("::ffff:127.0.0.2"));
}

static void test_a_principal_goes_before_the_address(void **state)
{
	const uint64_t address = flow_at("::ffff:0.0.0.17");

	(void)state;
	assert_int_equal(flow_of_principal(0, address), address);
	assert_int_equal(flow_of_principal(UINT64_MAX, address), address);
	assert_int_equal(flow_principal(address), 0);
	assert_int_equal(flow_principal(flow_of_principal(17, address)), 17);
	expect_name(flow_of_principal(17, address), "principal 17");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_an_address_is_read_from_its_flow),
		cmocka_unit_test(test_one_network_of_ipv6_is_one_flow),
		cmocka_unit_test(test_a_principal_goes_before_the_address),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
