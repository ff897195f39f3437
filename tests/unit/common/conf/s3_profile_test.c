/* The credentials for S3, as people keep them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "common/conf/s3_profile.h"
#include "tests/common/aws_variables.h"

#define KEYS "aws_access_key_id = id\naws_secret_access_key = s/e#c=\n"

static int setup(void **state)
{
	(void)state;
	aws_variables_remove();
	return 0;
}

static void expect(const char *file, const char *wanted)
{
	struct buf text = { 0 };
	struct s3_profile *p = s3_profile_read(bytes_text(file), &text);

	if (p != NULL)
		buf_printf(
		    &text, "%s %s %s %s", p->key_id, p->secret, p->token != NULL ? p->token : "-", p->region);
	assert_string_equal(buf_text(&text), wanted);
	s3_profile_free(p);
	buf_free(&text);
}

static void files_of_aws_of_shells_and_of_windows_read_alike(void **state)
{
	static const char *const files[] = { KEYS, "[backup]\n" KEYS,
		"[other]\nregion = x\n[default]\n" KEYS "[third]\naws_access_key_id = x",
		"\xef\xbb\xbf[default] ; ours\r\n  aws_access_key_id=id # old\r\n\r\ns3 "
		"=\r\naws_secret_access_key: s/e#c= ",
		"# keys\nexport AWS_ACCESS_KEY_ID=\"id\"\nAWS_SECRET_ACCESS_KEY='s/e#c='\n" };

	setup(state);
	for (size_t i = 0; i < countof(files); i++)
		expect(files[i], "id s/e#c= - us-east-1");
	setenv("AWS_PROFILE", "b", 1);
	expect("[default]\nregion = x\n[profile b]\n" KEYS, "id s/e#c= - us-east-1");
}

static void variables_give_what_the_file_lacks_but_no_token_for_its_keys(void **state)
{
	setup(state);
	setenv("AWS_ACCESS_KEY_ID", "a", 1);
	setenv("AWS_SECRET_ACCESS_KEY", "b", 1);
	setenv("AWS_SESSION_TOKEN", "c", 1);
	setenv("AWS_DEFAULT_REGION", "d", 1);
	expect("", "a b c d");
	expect("region = e", "a b c e");
	expect(KEYS, "id s/e#c= - d");
}

static void a_mistake_is_named_without_its_text(void **state)
{
	setup(state);
	expect(KEYS "the rest of a secret", "line 3 is not NAME = VALUE");
	expect(KEYS "region = \u201ca\u201d",
	    "line 3 has typographic quotation marks; use straight ones, or none");
	expect(KEYS "endpoint = 127.0.0.1", "line 3 has an address, so it must say endpoint_url");
	expect(KEYS "endpont_url = https://127.0.0.1", "line 3 has an address, so it must say endpoint_url");
	expect(KEYS "endpoint_url = http://id:secret@127.0.0.1",
	    "endpoint_url must be https://HOST[:PORT] or http://HOST[:PORT]");
	expect(
	    KEYS "endpoint_url = https://", "endpoint_url must be https://HOST[:PORT] or http://HOST[:PORT]");
	expect(KEYS "endpoint_url = http:///a",
	    "endpoint_url must be https://HOST[:PORT] or http://HOST[:PORT]");
	expect("aws_access_key_id = id", "there is a key id, but no aws_secret_access_key");
}

/* `wanted` is "SOURCE ENDPOINT", with the endpoint of STS and the warning if there are any; or the refusal. */
static void expect_way(const char *file, const char *wanted)
{
	struct buf text = { 0 };
	struct s3_profile *p = s3_profile_read(bytes_text(file), &text);

	if (p != NULL) {
		assert_int_equal((p->key_id != NULL) + (p->process != NULL) + (p->token_file != NULL), 1);
		buf_printf(&text, "%s %s",
		    p->key_id != NULL    ? "keys"
		    : p->process != NULL ? "process"
					 : p->role,
		    p->endpoint != NULL ? p->endpoint : "Amazon");
		if (p->token_file != NULL)
			buf_printf(&text, " %s", p->sts_endpoint != NULL ? p->sts_endpoint : "Amazon");
		if (p->warning != NULL)
			buf_printf(&text, "; %s", p->warning);
	}
	assert_string_equal(buf_text(&text), wanted);
	s3_profile_free(p);
	buf_free(&text);
}

#define OURS "[default]\n" KEYS
#define MISNAMED "has an address, so it must say endpoint_url"

static void expect_encryption(const char *file, const char *encryption, bool has_key, bool warns)
{
	struct buf why = { 0 };
	struct s3_profile *p = s3_profile_read(bytes_text(file), &why);

	assert_non_null(p);
	assert_string_equal(p->encryption != NULL ? p->encryption : "", encryption);
	assert_true((p->kms_key != NULL) == has_key && (p->warning != NULL) == warns);
	s3_profile_free(p);
}

/* Earlier versions ignore these settings, and ship. */
static void no_setting_of_encryption_stops_the_shipping(void **state)
{
	setup(state);
	expect_encryption(KEYS "server_side_encryption = aes256", "AES256", false, false);
	expect_encryption(KEYS "server_side_encryption = True", "AES256", false, false);
	expect_encryption(
	    KEYS "server_side_encryption = AWS:KMS\nsse_kms_key_id = k", "aws:kms", true, false);
	expect_encryption(KEYS "server_side_encryption = none", "", false, false);
	expect_encryption(KEYS "server_side_encryption = rot13", "", false, true);
	expect_encryption(KEYS "server_side_encryption = AES256\nsse_kms_key_id = k", "AES256", false, true);
	expect_encryption(KEYS "sse_kms_key_id = a b", "", false, true);
}

static void the_endpoint_of_a_service_wins(void **state)
{
	static const char *const files[] = {
		OURS "services = x\n[services x]\ns3 =\n  endpoint_url = http://a\n",
		"[services x]\r\ns3=\r\n\r\n\tendpoint_url=http://a\r\n[profile "
		"only]\r\nservices=\"x\"\r\n" KEYS,
		KEYS "services = x\n[ services  x ] # ours\nS3 =\nendpoint_url = http://a\nsqs "
		     "=\nendpoint_url = http://b",
		OURS "[services]\ns3 =\n  addressing_style =\n  endpoint_url = http://a\n",
		OURS "services = x\nendpoint_url = http://b\n[services y]\ns3 =\n endpoint_url = http://c\n"
		     "[services x]\ns3 =\n endpoint_url = http://a\nsts =\n endpoint_url = http://d",
		OURS "s3 =\n  endpoint_url = http://a\nendpoint_url = http://b\n",
		OURS "aws_session_token =\n  endpoint_url = http://a\n",
		KEYS "AWS_ENDPOINT_URL_S3=http://a\nAWS_ENDPOINT_URL=http://b",
		"[a]\n" KEYS "[profile a]\nendpoint_url = http://a\n",
	};

	setup(state);
	setenv("AWS_ENDPOINT_URL_S3", "http://variable", 1);
	for (size_t i = 0; i < countof(files); i++)
		expect_way(files[i], "keys http://a");
}

static void an_address_that_would_be_passed_over_is_refused(void **state)
{
	static const char *const lines[] = { "host_base = h:9000", "host_base = h", "AWS_ENDPOINT=h:9000",
		"export S3_ENDPOINT='h.example'", "endpoint-url = h", "minio = h:9000", "https://h",
		"x = HTTP://h", "s3 = h:9000", "S3_HOST=h", "endpoint = htps://h" };

	setup(state);
	for (int has_fallback = 0; has_fallback < 2; has_fallback++) {
		for (size_t i = 0; i < countof(lines); i++) {
			char *file = xasprintf(KEYS "%s", lines[i]);

			expect_way(file, "line 3 " MISNAMED);
			free(file);
		}
		expect_way(OURS "services = y\n[services x]\ns3 =\n endpoint_url = http://a",
		    "services names no section [services NAME] with a setting");
		expect_way(OURS "services = x\n[services x]\ns3 =\n",
		    "services names no section [services NAME] with a setting");
		expect_way(OURS "services =\n[services x]\ns3 =\n endpoint_url = http://a",
		    "line 7 has an address, but the profile lacks services = NAME");
		expect_way(OURS "[services x]\ns3 =\n endpoint_url = http://a",
		    "line 6 has an address, but the profile lacks services = NAME");
		expect_way(OURS "services = x\n[services x]\nendpoint_url = http://a",
		    "line 6 " MISNAMED " below a line s3 =");
		expect_way(OURS "services = x\n[services x]\ns3 =\n endpoint = a",
		    "line 7 " MISNAMED " below a line s3 =");
		expect_way(OURS "services = x\n[services x]\ns3\n endpoint_url = http://a",
		    "line 6 is not NAME = VALUE");
		setenv("AWS_ENDPOINT_URL", "http://fallback", 1);
	}
	setenv("AWS_ACCESS_KEY_ID", "a", 1);
	setenv("AWS_SECRET_ACCESS_KEY", "b", 1);
	expect_way("[a]\nendpoint_url = http://a\n[b]\n",
	    "line 2 has an address, but no section is [default]; set AWS_PROFILE");
	setenv("AWS_PROFILE", "c", 1);
	expect_way(OURS "endpoint_url = http://a",
	    "line 4 has an address, but AWS_PROFILE names no section of the file");
	setenv("AWS_ENDPOINT", "h:9000", 1);
	expect_way(
	    "", "keys http://fallback; AWS_ENDPOINT is ignored, because AWS_ENDPOINT_URL takes precedence");
	unsetenv("AWS_ENDPOINT_URL");
	expect_way("", "AWS_ENDPOINT has an address, so set AWS_ENDPOINT_URL or endpoint_url");
}

#define IGNORED_ADDRESS " has an address that is ignored; if it is that of S3, set endpoint_url"

static void the_lines_of_other_programs_do_not_stop_the_shipping(void **state)
{
	static const char *const urls[] = { "WALG_S3_PREFIX=s3://bucket/pg", "url = s3://bucket/x",
		"DATABASE_URL=postgres://localhost:5432/x", "export JDBC='jdbc:mysql://db/x'",
		"AWS_BUCKET=S3://b", "s3://bucket/x", "DOCKER_HOST=unix:///run/docker.sock" };
	static const char *const servers[] = { "host = db1", "Host: 10.0.0.1", "h:9000", "x = [::1]:9000",
		"url = h", "REDIS=cache:6379", "OTLP_ENDPOINT=collector:4317", "AWS_RDS_ENDPOINT=db:5432",
		"RESTIC_REPOSITORY=rest:https://h/x" };
	char file[256];

	setup(state);
	for (size_t i = 0; i < countof(urls); i++) {
		snprintf(file, sizeof(file), KEYS "%s", urls[i]);
		expect_way(file, "keys Amazon");
	}
	for (size_t i = 0; i < countof(servers); i++) {
		snprintf(file, sizeof(file), KEYS "%s", servers[i]);
		expect_way(file, "keys Amazon; line 3" IGNORED_ADDRESS);
	}
	expect_way(KEYS "host = db1\nhost_base = h", "line 4 " MISNAMED);
	expect_way(KEYS "SERVICES=s3,sqs",
	    "keys Amazon; services is ignored, because the file has no section [services NAME]");
	setenv("S3_ENDPOINT", "h:9000", 1);
	expect_way(KEYS, "keys Amazon; S3_ENDPOINT" IGNORED_ADDRESS);
	unsetenv("S3_ENDPOINT");
	setenv("AWS_ENDPOINT_URL", "http://a", 1);
	expect_way(KEYS "WALG_S3_PREFIX=s3://bucket/pg", "keys http://a");
	expect_way(KEYS "host = db1", "keys http://a; line 3" IGNORED_ADDRESS);
}

static void addresses_that_do_no_harm_pass(void **state)
{
	setup(state);
	expect_way(OURS
	    "host_base = s3.amazonaws.com\nuse_fips_endpoint = false\nsts_regional_endpoints = regional\n"
	    "proxy_host = p\nmfa_serial = arn:aws:iam::12:mfa/x\nduration_seconds:900\nhost_base =\n"
	    "x_security_token_expires = 2030-01-31T12:00:00+01:00\n"
	    "expires = 2030-01-31 12:00\nnote = renewed at 9:30\nmax_attempts:10\n"
	    "[other]\nservices = x\nendpoint_url = http://a\n[services x]\ns3 =\n endpoint_url = http://a",
	    "keys Amazon");
	expect_way(OURS "services = x\n[services x]\nsqs =\n endpoint_url = http://a", "keys Amazon");
	expect_way(KEYS "created_on_host = laptop", "keys Amazon");
	expect_way("[services]\n" KEYS "endpoint_url = http://a", "keys http://a");
	expect_way("[sso-session]\n" KEYS, "keys Amazon");
	expect_way(KEYS "host_base = b:9000\nendpoint_url = http://a", "keys http://a");
	setenv("AWS_ENDPOINT_URL", "http://h:9000", 1);
	setenv("AWS_ENDPOINT", "h:9000", 1);
	expect_way(KEYS "host_base = h:9000", "keys http://h:9000");
	setenv("AWS_PROFILE", "c", 1);
	expect_way(KEYS, "keys http://h:9000");
	setenv("AWS_ACCESS_KEY_ID", "a", 1);
	setenv("AWS_SECRET_ACCESS_KEY", "b", 1);
	expect_way(OURS,
	    "keys http://h:9000; AWS_PROFILE names no section of the file, so its profiles are ignored");
}

#define WEB "role_arn = r\nweb_identity_token_file = /t\n"
#define IGNORED " is ignored, because there are keys"
#define UNSERVED                                                                                             \
	" is not supported, and there is no aws_access_key_id; give keys, credential_process, or "           \
	"web_identity_token_file with role_arn"

static void static_keys_win_and_other_ways_are_served_or_named(void **state)
{
	setup(state);
	expect_way(KEYS "role_arn = r", "keys Amazon; role_arn without a web identity" IGNORED);
	expect_way(KEYS WEB, "keys Amazon; the web identity" IGNORED);
	expect_way(KEYS "sso_start_url = https://x", "keys Amazon; sso_start_url" IGNORED);
	expect_way("[profile a]\nsso_session = s\n[sso-session s]\nsso_start_url = https://x",
	    "sso_session" UNSERVED);
	expect_way("role_arn = r\ncredential_source = Ec2InstanceMetadata", "credential_source" UNSERVED);
	expect_way("role_arn = r\ncredential_process = /c", "role_arn without a web identity" UNSERVED);
	expect_way("web_identity_token_file = /t", "there is a web_identity_token_file, but no role_arn");
	expect_way(WEB "credential_process = /c", "r Amazon Amazon");
	setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:1", 1);
	expect_way("", "AWS_CONTAINER_CREDENTIALS_FULL_URI" UNSERVED);
	setenv("AWS_ROLE_ARN", "v", 1);
	setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "/t", 1);
	expect_way("", "v Amazon Amazon");
	expect_way("credential_process = /c http://h:9000", "process Amazon");
	setenv("AWS_ACCESS_KEY_ID", "a", 1);
	setenv("AWS_SECRET_ACCESS_KEY", "b", 1);
	expect_way("credential_process = /c", "keys Amazon; credential_process" IGNORED);
}

static void a_token_goes_to_the_server_that_is_meant(void **state)
{
	setup(state);
	expect_way(WEB "endpoint_url = http://a", "r http://a http://a");
	expect_way(WEB "s3 =\n endpoint_url = http://a", "the S3 endpoint is not Amazon's, so set the STS "
							 "endpoint too, for example in AWS_ENDPOINT_URL_STS");
	expect_way(WEB "AWS_ENDPOINT_URL_STS = h:9000",
	    "the STS endpoint must be https://HOST[:PORT] or http://HOST[:PORT]");
	setenv("AWS_ENDPOINT_URL_STS", "http://v", 1);
	expect_way(WEB "endpoint_url = http://a", "r http://a http://v");
	expect_way(WEB "services = x\n[services x]\nsts =\n endpoint_url = http://b", "r Amazon http://b");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(files_of_aws_of_shells_and_of_windows_read_alike),
		cmocka_unit_test(variables_give_what_the_file_lacks_but_no_token_for_its_keys),
		cmocka_unit_test(a_mistake_is_named_without_its_text),
		cmocka_unit_test(no_setting_of_encryption_stops_the_shipping),
		cmocka_unit_test(the_endpoint_of_a_service_wins),
		cmocka_unit_test(an_address_that_would_be_passed_over_is_refused),
		cmocka_unit_test(the_lines_of_other_programs_do_not_stop_the_shipping),
		cmocka_unit_test(addresses_that_do_no_harm_pass),
		cmocka_unit_test(static_keys_win_and_other_ways_are_served_or_named),
		cmocka_unit_test(a_token_goes_to_the_server_that_is_meant),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
