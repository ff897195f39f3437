/*
 * The credentials for S3, as people keep them.
 *
 * links: common/conf/s3_profile.c common/text/encoding.c common/text/unicode.c common/buf.c common/mem.c
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "common/conf/s3_profile.h"

#define KEYS "aws_access_key_id = id\naws_secret_access_key = s/e#c=\n"

static int setup(void **state)
{
	(void)state;
	s3_profile_unset_variables();
	return unsetenv("AWS_PROFILE");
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
	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++)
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
	expect(KEYS "endpoint = 127.0.0.1", "line 3 has an address, so it must say endpoint_url");
	expect(KEYS "endpont_url = https://127.0.0.1", "line 3 has an address, so it must say endpoint_url");
	expect(KEYS "endpoint_url = http://id:secret@127.0.0.1",
	    "endpoint_url must be https://HOST[:PORT] or http://HOST[:PORT]");
	expect("aws_access_key_id = id", "there is a key id, but no aws_secret_access_key beside it");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(files_of_aws_of_shells_and_of_windows_read_alike),
		cmocka_unit_test(variables_give_what_the_file_lacks_but_no_token_for_its_keys),
		cmocka_unit_test(a_mistake_is_named_without_its_text),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
