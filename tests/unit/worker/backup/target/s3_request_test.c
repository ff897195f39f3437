/* How a request to S3 is spelled and signed, and what its answer means. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "worker/backup/target/s3_answer.h"

/* 20130524T000000Z */
#define EXAMPLE_TIME 1369353600

static struct s3_profile profile_of(const char *region, const char *endpoint, const char *addressing)
{
	return (struct s3_profile){ .key_id = (char *)"AKIAIOSFODNN7EXAMPLE",
		.secret = (char *)"wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
		.region = (char *)region,
		.endpoint = (char *)endpoint,
		.addressing = (char *)addressing };
}

static void expect_spelling(
    const struct s3_request *q, struct s3_profile p, const char *url, const char *part_of_headers)
{
	struct s3_message m = { 0 };

	s3_request_spell(q, &p, "examplebucket", 0, EXAMPLE_TIME, &m);
	assert_string_equal(buf_text(&m.url), url);
	assert_non_null(strstr(buf_text(&m.headers), part_of_headers));
	buf_free(&m.url);
	buf_free(&m.headers);
}

static void the_signature_is_that_of_amazons_example(void **state)
{
	(void)state;
	expect_spelling(&(struct s3_request){ "GET", "", .query = "max-keys=2&prefix=J" },
	    profile_of("us-east-1", "https://s3.amazonaws.com", "virtual"),
	    "https://examplebucket.s3.amazonaws.com/?max-keys=2&prefix=J",
	    "Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7\n");
}

static void the_url_follows_from_region_and_endpoint(void **state)
{
	static const char *const cases[][5] = {
		{ "eu-west-1", NULL, NULL, "https://examplebucket.s3.eu-west-1.amazonaws.com/a/b%20c",
		    "host: examplebucket.s3.eu-west-1.amazonaws.com\n" },
		{ "cn-north-1", NULL, "path", "https://s3.cn-north-1.amazonaws.com.cn/examplebucket/a/b%20c",
		    "host: s3.cn-north-1.amazonaws.com.cn\n" },
		{ "r", "HTTPS://h:443/", NULL, "https://h/examplebucket/a/b%20c", "host: h\n" },
		{ "r", "http://h:443", NULL, "http://h:443/examplebucket/a/b%20c", "host: h:443\n" },
		{ "r", "http://[::1]:80/s3/", NULL, "http://[::1]/s3/examplebucket/a/b%20c",
		    "host: [::1]\n" },
		{ "r", "http://h:8080/s3", "virtual", "http://examplebucket.h:8080/s3/a/b%20c",
		    "host: examplebucket.h:8080\n" },
	};

	(void)state;
	for (size_t i = 0; i < countof(cases); i++)
		expect_spelling(&(struct s3_request){ "GET", .key = "a/b c" },
		    profile_of(cases[i][0], cases[i][1], cases[i][2]), cases[i][3], cases[i][4]);
}

static void only_an_answer_of_s3_is_a_result(void **state)
{
	static const struct {
		const char *wanted, *body;
		enum err e;
	} cases[] = {
		{ "*/UploadId", "<InitiateMultipartUpload><UploadId>1</UploadId></InitiateMultipartUpload>",
		    ERR_OK },
		{ "*/UploadId", "<s3:A xmlns:s3='n'><s3:UploadId>1</s3:UploadId></s3:A>", ERR_OK },
		{ "*/UploadId", "<Error><UploadId>1</UploadId></Error>", ERR_IO },
		{ "*/UploadId", "<A><B><UploadId>1</UploadId></B></A>", ERR_IO },
		{ "*/UploadId", "<A><UploadId>1</UploadId>", ERR_IO },
		{ "*/UploadId", "<!DOCTYPE A [<!ENTITY e '1'>]><A><UploadId>&e;</UploadId></A>", ERR_IO },
		{ "*", "<CompleteMultipartUploadOutput/>", ERR_OK },
		{ "*", "<Error/>", ERR_IO },
		{ "*", "<ErrorResponse><Error/></ErrorResponse>", ERR_IO },
		{ "*", "<HTML><body>Please log in</body></HTML>", ERR_IO },
		{ "*", "", ERR_IO },
	};
	const struct s3_profile p = profile_of("r", NULL, NULL);

	(void)state;
	for (size_t i = 0; i < countof(cases); i++) {
		const struct s3_request q = { "POST", "k", .results = { cases[i].wanted } };
		struct s3_answer a = { .status = 200 };

		buf_append_text(&a.body, cases[i].body);
		assert_int_equal(s3_answer_judge(&a, &q, &p, "b"), cases[i].e);
		s3_answer_fini(&a);
	}
}

static void errors_that_pass_are_told_from_those_that_stay(void **state)
{
	static const struct {
		long status;
		const char *code;
		enum err e;
		bool may_pass;
	} cases[] = {
		{ 400, "KMS.ThrottlingException", ERR_IO, true },
		{ 400, "KMS.KMSInternalException", ERR_IO, true },
		{ 400, "KMS.DependencyTimeoutException", ERR_IO, true },
		{ 400, "KMS.KeyUnavailableException", ERR_IO, true },
		{ 400, "RequestLimitExceeded", ERR_IO, true },
		{ 400, "IncompleteBody", ERR_IO, true },
		{ 403, "RequestThrottled", ERR_IO, true },
		{ 307, "TemporaryRedirect", ERR_IO, true },
		{ 503, "SlowDown", ERR_IO, true },
		{ 301, "PermanentRedirect", ERR_IO, false },
		{ 400, "KMS.DisabledException", ERR_IO, false },
		{ 403, "AccessDenied", ERR_PERMISSION, false },
		{ 404, "NoSuchKey", ERR_NOT_FOUND, false },
		{ 501, "NotImplemented", ERR_IO, false },
	};
	const struct s3_profile p = profile_of("r", NULL, NULL);

	(void)state;
	for (size_t i = 0; i < countof(cases); i++) {
		struct s3_answer a = { .status = cases[i].status };

		buf_printf(&a.body, "<Error><Code>%s</Code></Error>", cases[i].code);
		assert_int_equal(
		    s3_answer_judge(&a, &(struct s3_request){ "GET", .key = "k" }, &p, "b"), cases[i].e);
		assert_int_equal(a.may_pass, cases[i].may_pass);
		s3_answer_fini(&a);
	}
}

static void a_failed_list_names_a_bucket_in_the_endpoint(void **state)
{
	static const struct {
		const char *endpoint;
		long status;
		bool has_hint;
	} cases[] = {
		{ "https://h/b", 404, true },
		{ "https://h/s3/b/", 403, true },
		{ "https://b.h", 404, true },
		{ "https://b.h", 403, false },
		{ "https://h/b", 503, false },
		{ "https://h/ab", 404, false },
		{ "https://b", 404, false },
		{ "https://", 404, false },
		{ NULL, 404, false },
	};

	(void)state;
	for (size_t i = 0; i < countof(cases); i++) {
		const struct s3_profile p = profile_of("r", cases[i].endpoint, NULL);
		struct s3_answer a = { .status = cases[i].status };

		s3_answer_judge(&a, &(struct s3_request){ "GET", .key = "" }, &p, "b");
		assert_int_equal(strstr(buf_text(&a.why), "remove \"b\"") != NULL, cases[i].has_hint);
		s3_answer_fini(&a);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_signature_is_that_of_amazons_example),
		cmocka_unit_test(the_url_follows_from_region_and_endpoint),
		cmocka_unit_test(only_an_answer_of_s3_is_a_result),
		cmocka_unit_test(errors_that_pass_are_told_from_those_that_stay),
		cmocka_unit_test(a_failed_list_names_a_bucket_in_the_endpoint),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
