#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/net/web_url.h"
#include "worker/signon/issuer_url.h"

static void expect(const char *rest, bool is_loopback, enum url_safety plain, enum url_safety with_tls)
{
	SCOPED_TEXT http = xasprintf("http://%s", rest), https = xasprintf("https://%s", rest);

	if (web_url_is_loopback(http) != is_loopback || issuer_url_judge(bytes_text(http)) != plain ||
	    issuer_url_judge(bytes_text(https)) != with_tls)
		fail_msg("%s", rest);
}

static void loopback_needs_no_tls(void **)
{
	static const char *const urls[] = { "localhost", "localhost:", "localhost:5556/dex", "127.0.0.1?a",
		"127.255.0.9:65535/", "[::1]", "[::1]:80/a", "LocalHost", NULL };

	for (const char *const *url = urls; *url != NULL; url++)
		expect(*url, true, URL_LOOPBACK, URL_LOOPBACK);
}

static void other_spellings_of_loopback_need_tls(void **)
{
	static const char *const urls[] = { "127.1", "2130706433:1", "0x7f.0.0.1/", "0177.0.0.1",
		"127.0.0.00", "[0:0:0:0:0:0:0:1]", NULL };

	for (const char *const *url = urls; *url != NULL; url++)
		expect(*url, true, URL_UNSAFE, URL_LOOPBACK);
}

static void other_machines_need_tls(void **)
{
	static const char *const urls[] = { "id.example.com", "128.0.0.1", "0127.0.0.1",
		"127.0.0.1.example.com", "localhost.example.com", "[::2]", "example.com/localhost", NULL };

	for (const char *const *url = urls; *url != NULL; url++)
		expect(*url, false, URL_UNSAFE, URL_HTTPS);
}

static void what_parsers_may_read_differently_is_unsafe(void **)
{
	expect("", false, URL_UNSAFE, URL_UNSAFE);
	expect("127.0.0.1@example.com", false, URL_UNSAFE, URL_UNSAFE);
	expect("example.com#@127.0.0.1", false, URL_UNSAFE, URL_UNSAFE);
	expect("example.com@127.0.0.1", true, URL_UNSAFE, URL_UNSAFE);
	expect("127.0.0.1/\\a", true, URL_UNSAFE, URL_UNSAFE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(loopback_needs_no_tls),
		cmocka_unit_test(other_spellings_of_loopback_need_tls),
		cmocka_unit_test(other_machines_need_tls),
		cmocka_unit_test(what_parsers_may_read_differently_is_unsafe),
	};

	return cmocka_run_group_tests_name("issuer_url", tests, NULL, NULL);
}
