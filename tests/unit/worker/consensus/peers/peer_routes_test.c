#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "worker/consensus/peers/peer_routes.h"

static void only_an_http_url_is_dialed_in_plain_text_and_only_in_etcds_way(void **state)
{
	static const struct {
		bool is_etcd;
		enum peer_protect protect;
		bool allows_plain;
	} cases[] = {
		{ true, PROTECT_AUTO, true },
		{ true, PROTECT_REQUIRE, false },
		{ false, PROTECT_AUTO, false },
	};
	const struct raft_member m = { .peer = bytes_text("a:1"),
		.listing.peer_urls = bytes_text("https://a:1,http://a:2,https://b:1") };
	struct conf *c = conf_new();
	struct peer_routes routes;

	(void)state;
	c->peer_tls_by_address = true;
	for (size_t i = 0; i < countof(cases); i++) {
		c->etcd_process = cases[i].is_etcd;
		c->peer_protect = cases[i].protect;
		assert_int_equal(peer_routes_of(c, &m, &routes), 3);
		assert_string_equal(routes.list[1], "a:2");
		assert_int_equal(routes.allows_plain[1], cases[i].allows_plain);
		assert_false(routes.allows_plain[0] || routes.allows_plain[2]);
	}
	conf_free(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_an_http_url_is_dialed_in_plain_text_and_only_in_etcds_way),
	};

	return cmocka_run_group_tests_name("peer_routes", tests, NULL, NULL);
}
