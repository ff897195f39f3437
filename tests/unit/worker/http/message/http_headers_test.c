#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "worker/http/message/authorization.h"
#include "worker/http/message/head.h"
#include "worker/http/message/origin.h"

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

static void a_long_token_is_read_and_checked_like_a_short_one(void **state)
{
	char token[601] = "", text[800];
	struct request q;
	struct framing framing;
	struct authorization a;
	const char *why;

	(void)state;
	memset(token, 'e', sizeof(token) - 1);
	token[9] = '.';
	snprintf(
	    text, sizeof(text), "GET / HTTP/1.1\r\nAUTHORIZATION:  Bearer %s \r\nHost: h\r\n\r\n", token);
	assert_int_equal(head_parse(bytes_text(text), &q, &framing, &why), ERR_OK);
	a = authorization_take(&q);
	assert_true(bytes_equal(authorization_jwt(&a), bytes_text(token)));
	assert_true(bytes_equal(*request_header(&q, "host"), bytes_text("h")));
	authorization_wipe(&a);
	for (const char *bad = "\r\1\x7f"; *bad != '\0'; bad++) {
		text[300] = *bad;
		assert_int_equal(head_parse(bytes_text(text), &q, &framing, &why), ERR_BAD_REQUEST);
		assert_string_equal(why, HEAD_BAD_VALUE_TEXT);
	}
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

static bool grpc_shows(const char *headers, const char *token)
{
	struct authorization a = authorization_take_grpc(with(headers));
	uint8_t digest[DIGEST_BYTES];

	digest_compute(bytes_text(token), digest);
	assert_null(strstr(head, token));
	return a.given && memcmp(a.digest, digest, sizeof(digest)) == 0;
}

static void a_call_of_grpc_shows_its_token_as_etcd_takes_it(void **state)
{
	(void)state;
	assert_true(grpc_shows("token: secret", "secret"));
	assert_true(grpc_shows("authorization: secret", "secret"));
	assert_true(grpc_shows("authorization: Bearer secret", "secret"));
	assert_true(grpc_shows("token: secret\r\ntoken: secret", "secret"));
	assert_false(grpc_shows("token: secret\r\nauthorization: other", "secret"));
	assert_false(grpc_shows("token: other\r\ntoken: secret\r\ntoken: secret", "secret"));
	assert_false(authorization_take_grpc(with("tokens: secret")).given);
	assert_false(authorization_take(with("token: secret")).given);
}

static void headers_are_written_and_read_as_pairs(void **state)
{
	struct buf lines = { 0 };
	struct bytes rest;
	struct header h;

	(void)state;
	assert_true(header_put(&lines, "grpc-message", bytes_text("a: b ")));
	assert_false(header_put(&lines, "split", bytes_text("a\r\nb: c")));
	assert_true(header_put(&lines, "empty", bytes_text("")));
	rest = buf_bytes(&lines);
	assert_true(header_next(&rest, &h));
	assert_true(
	    bytes_equal(h.name, bytes_text("grpc-message")) && bytes_equal(h.value, bytes_text("a: b")));
	assert_true(header_next(&rest, &h));
	assert_true(bytes_equal(h.name, bytes_text("empty")) && h.value.size == 0);
	assert_false(header_next(&rest, &h));
	buf_free(&lines);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_long_token_is_read_and_checked_like_a_short_one),
		cmocka_unit_test(a_token_is_hashed_and_overwritten),
		cmocka_unit_test(a_page_is_our_own_or_trusted_or_foreign),
		cmocka_unit_test(only_public_names_can_be_rebound),
		cmocka_unit_test(a_call_of_grpc_shows_its_token_as_etcd_takes_it),
		cmocka_unit_test(headers_are_written_and_read_as_pairs),
	};

	return cmocka_run_group_tests_name("http_headers", tests, NULL, NULL);
}
