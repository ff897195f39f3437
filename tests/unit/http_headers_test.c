/* links: worker/http/authorization.c worker/http/origin.c worker/http/head.c worker/http/message.c common/text.c worker/tls/digest.c common/addr.c common/err.c common/clock.c common/log.c common/quantity.c common/unicode.c common/encoding.c common/escape.c common/addr_input.c common/buf.c common/mem.c -lhttp_parser -lcrypto */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "worker/http/authorization.h"
#include "worker/http/head.h"
#include "worker/http/origin.h"

static char head[512];

static struct request *with(const char *headers)
{
	static struct request q;
	struct framing framing;
	const char *why;

	snprintf(head, sizeof(head), "GET / HTTP/1.0\r\n%s\r\n\r\n", headers);
	assert_int_equal(head_parse(bytes_text(head), &q, &framing, &why), ERR_OK);
	return &q;
}

static void expect_digest(const char *headers, const char *start)
{
	struct authorization a = authorization_take(with(headers));

	assert_true(a.given);
	assert_memory_equal(a.digest, start, 4);
	assert_null(strstr(head, "abc"));
}

static void a_token_is_hashed_and_overwritten(void **state)
{
	const char *abc = "\xba\x78\x16\xbf", *unknown = "\0\0\0\0"; /* FIPS 180-2, B.1 */

	(void)state;
	assert_false(authorization_take(with("Host: h")).given);
	expect_digest("authorization: BEARER   abc", abc);
	expect_digest("Authorization: Basic dTphYmM=", abc);
	expect_digest("Authorization: Basic YWJj", unknown);
	expect_digest("Authorization: Digest abc", unknown);
	expect_digest("Authorization: Bearer", unknown);
	expect_digest("Authorization:", unknown);
	expect_digest("Authorization: Bearer abc\r\nAuthorization: Bearer abc", unknown);
}

static bool foreign(const char *headers)
{
	return origin_is_foreign(with(headers), "http://a.example, https://b.example");
}

static void a_page_is_our_own_or_trusted_or_foreign(void **state)
{
	(void)state;
	assert_false(foreign("Host: h:1\r\nOrigin: http://h:1"));
	assert_false(foreign("Host: h:1\r\nReferer: http://h:1/page"));
	assert_false(foreign("Origin: https://b.example\r\nSec-Fetch-Site: cross-site"));
	assert_false(foreign("Origin: https://proxy\r\nSec-Fetch-Site: same-origin"));
	assert_false(foreign("Sec-Fetch-Site: none"));
	assert_true(foreign("Sec-Fetch-Site: same-site"));
	assert_true(foreign("Host: h:1\r\nOrigin: http://h:12"));
	assert_true(foreign("Host: h:1\r\nOrigin: null"));
	assert_true(foreign("Host: h:1\r\nReferer: http://evil/http://h:1"));
	assert_true(foreign("Origin: https://b.example.evil.example"));
	assert_true(foreign("Origin: http://b.example"));
}

static void only_public_names_can_be_rebound(void **state)
{
	(void)state;
	assert_int_equal(origin_public_host(with("Host: 127.0.0.1:80")).size, 0);
	assert_int_equal(origin_public_host(with("Host: [::1]:80")).size, 0);
	assert_int_equal(origin_public_host(with("Host: a.localhost")).size, 0);
	assert_int_equal(origin_public_host(with("Host: localhost.io:80")).size, 12);
	assert_int_equal(origin_public_host(with("Host: 127.0.0.1.io.")).size, 13);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_token_is_hashed_and_overwritten),
		cmocka_unit_test(a_page_is_our_own_or_trusted_or_foreign),
		cmocka_unit_test(only_public_names_can_be_rebound),
	};

	return cmocka_run_group_tests_name("http_headers", tests, NULL, NULL);
}
