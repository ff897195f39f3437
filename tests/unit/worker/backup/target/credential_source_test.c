/* Keys for S3 from a command, and their renewal. tests/system/worker/backup/target/shipping_credentials_test.py has STS. */
#include <pwd.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/common/aws_variables.h"
#include "tests/common/folder.h"
#include "worker/backup/target/credential_fetch.h"
#include "worker/backup/target/credential_source.h"

#define PATIENCE_MS 30000
#define OBJECT(more) "{\"Version\": 1, \"AccessKeyId\": \"id\", \"SecretAccessKey\": \"SECRET\"" more "}"
#define ENDPOINT "endpoint_url = http://127.0.0.1:1\n"
#define COMMAND ENDPOINT "credential_process = ./command\n"
/* Its token counts its runs. */
#define COUNTING(more) "echo >>runs; printf '" OBJECT(", \"SessionToken\": \"%s\"" more) "' $(wc -l <runs)"

#define await(condition)                                                                                     \
	for (struct instant end = instant_add(clock_now(), span_ms(PATIENCE_MS)); !(condition);              \
	    usleep(10000))                                                                                   \
	assert_false(instant_passed(end, clock_now()))

static char *folder;
static struct target target;
static struct credential_source *source;
static struct s3_profile *profile;
static struct metrics metrics;

static int setup(void **state)
{
	(void)state;
	aws_variables_remove();
	setenv("PATH", "/usr/bin:/bin", 1);
	return chdir(folder = folder_new("credentials"));
}

static int teardown(void **state)
{
	(void)state;
	credential_source_free(source);
	s3_profile_free(profile);
	buf_free(&target.why);
	source = NULL;
	profile = NULL;
	target.is_hurried = false;
	folder_remove(folder);
	return chdir("/");
}

static void write_file(const char *path, const char *head, const char *text)
{
	FILE *f = fopen("new", "we");

	fprintf(f, "%s%s\n", head, text);
	assert_int_equal(fclose(f) | chmod("new", 0700) | rename("new", path), 0);
}

static void write_command(const char *script)
{
	write_file("command", "#!/bin/sh\n", script);
}

static void load(const char *content, const char *problem)
{
	struct conf_file file = { .path = (char *)"file", .writer = geteuid() };

	buf_append_text(&file.content, content);
	buf_append_text(&file.problem, problem);
	if (source == NULL)
		source = credential_source_new("s3://bucket", &file);
	else
		credential_source_load(source, &file);
	credential_source_report(source, &metrics);
	buf_free(&file.content);
	buf_free(&file.problem);
}

/* Returns the token, or why there is none. */
static const char *get(void)
{
	return credential_source_get(source, &target, &profile) == ERR_OK ? profile->token
									  : buf_text(&target.why);
}

static bool is_failing(void)
{
	return metrics.backup_credentials_failing->value == 1;
}

/* `wanted` is the token, or a part of the reason. */
static void expect_run(const char *command, uint32_t writer, int64_t limit_ms, const char *wanted)
{
	struct credential_fetch f = { .deadline = instant_add(clock_now(), span_ms(limit_ms)) };
	char *file = xasprintf("credential_process = %s", command);

	f.profile = s3_profile_read(bytes_text(file), &f.why);
	if (credential_process_run(&f, writer) == ERR_OK)
		assert_string_equal(f.profile->token != NULL ? f.profile->token : "-", wanted);
	else if (strstr(buf_text(&f.why), wanted) == NULL || strstr(buf_text(&f.why), "SECRET") != NULL ||
		 strlen(wanted) < 8)
		fail_msg("%s", buf_text(&f.why));
	s3_profile_free(f.profile);
	buf_free(&f.why);
	free(file);
}

static void expect_script(const char *script, const char *wanted)
{
	write_command(script);
	expect_run("./command SECRET", 0, PATIENCE_MS, wanted);
}

static void a_command_gets_its_words_without_a_shell(void **state)
{
	(void)state;
	write_command(
	    "printf '" OBJECT(", \"SessionToken\": \"%s\"") "' \"$(printf '<%s>' \"$@\" | tr ' \"' _q)\"");
	expect_run("./command a 'b c' \"d ; \\\"e\" f\\ g '' $HOME `id` * >x # comment", 0, PATIENCE_MS,
	    "<a><b_c><d_;_qe><f_g><><$HOME><`id`><*><>x>");
	assert_int_equal(link("command", "a b"), 0);
	expect_run("\"./a b\"", 0, PATIENCE_MS, "<>");
	expect_run("echo '" OBJECT("") "'", 0, PATIENCE_MS, "-");
	expect_run("./command 'SECRET", 0, PATIENCE_MS, "an unterminated quote");
	expect_run("X=SECRET ./command", 0, PATIENCE_MS, "No such file");
}

static void a_command_inherits_no_descriptor_and_no_token(void **state)
{
	const int fd = dup(STDERR_FILENO);
	char *script =
	    xasprintf("test -e /proc/$$/fd/%d -o -n \"$HOLDFAST_TOKEN\" -o -z \"$OTHER\" && exit 3\n"
		      "read x && exit 4; echo '" OBJECT("") "'",
		fd);

	(void)state;
	setenv("HOLDFAST_TOKEN", "t", 1);
	setenv("OTHER", "o", 1);
	expect_script(script, "-");
	close(fd);
	free(script);
}

static void a_command_that_others_can_change_is_not_run(void **state)
{
	(void)state;
	write_command("touch ran");
	expect_run(
	    "./command", CONF_FILE_ANYBODY, PATIENCE_MS, "other users can change the file that names it");
	expect_run("./command", geteuid() + 1, PATIENCE_MS, "other users can change the file that names it");
	for (mode_t mode = 0702; mode <= 0720; mode += 016) {
		assert_int_equal(chmod("command", mode), 0);
		expect_run("./command", 0, PATIENCE_MS, "other users can change ./command");
	}
	assert_int_equal(access("ran", F_OK), -1);
}

static void bad_output_is_named_without_its_text(void **state)
{
	(void)state;
	expect_script("echo SECRET >&2; echo '" OBJECT("") "'; exit 3", "terminated with status 3");
	expect_script("kill $$", "terminated with signal 15");
	if (getpwuid(geteuid()) != NULL) {
		char *advice = xasprintf("run it as user %s to", getpwuid(geteuid())->pw_name);

		expect_script("exit 3", advice);
		free(advice);
	}
	expect_script("echo SECRET", "one JSON object");
	expect_script("", "one JSON object");
	expect_script("echo '{\"Version\": 1, \"AccessKeyId\": \"id\", \"SecretAccessKey\": 1}'",
	    "no valid AccessKeyId");
	expect_script(
	    "printf %s '" OBJECT(", \"SessionToken\": \"a\\r\\nHost: SECRET\"") "'", "no valid AccessKeyId");
	expect_script(
	    "echo '" OBJECT(", \"Expiration\": \"SECRET\"") "'", "an Expiration that is not in the form");
	expect_script(
	    "echo '" OBJECT(", \"Expiration\": 1900000000") "'", "an Expiration that is not in the form");
	expect_script("yes SECRET", "printed more than 64 KiB");
}

static void times_of_expiry_are_read_in_their_usual_forms(void **state)
{
	static const char *const times[] = { "2030-01-31T12:00:00Z", "2030-01-31T12:00:00.000000+00:00",
		"2030-01-31T13:00:00+0100", "2030-01-31 12:00:00" };
	struct credential_fetch f = { .profile = profile = xcalloc(1, sizeof(*profile)) };

	(void)state;
	for (size_t i = 0; i < countof(times); i++) {
		char *output =
		    xasprintf(OBJECT(", \"SessionToken\": null, \"Expiration\": \"%s\""), times[i]);

		assert_int_equal(credential_take_json(&f, bytes_text(output)), ERR_OK);
		assert_int_equal(f.expires_ms, 1896091200000);
		free(output);
	}
}

static void a_hanging_command_is_killed_and_a_lasting_child_is_not_awaited(void **state)
{
	(void)state;
	write_command("sleep 100");
	expect_run("./command", 0, 100, "timed out and was killed");
	expect_script("(while test -e $PWD/command; do sleep 0.1; done) & echo '" OBJECT("") "'", "-");
}

static void keys_are_kept_until_they_are_refused(void **state)
{
	struct s3_profile *first;

	(void)state;
	write_command(COUNTING(""));
	load(COMMAND, "");
	assert_string_equal(get(), "1");
	first = s3_profile_copy(profile);
	load(COMMAND, "");
	assert_string_equal(get(), "1");
	assert_true(credential_source_replace(source, &target, first));
	assert_true(credential_source_replace(source, &target, first));
	assert_string_equal(get(), "2");
	write_command("exit 1");
	assert_false(credential_source_replace(source, &target, profile));
	load(COMMAND, "");
	assert_string_equal(get(), "2");
	assert_true(is_failing());
	write_command(COUNTING(""));
	await(strcmp(get(), "3") == 0);
	assert_true(is_failing());
	credential_source_confirm(source);
	assert_false(is_failing());
	s3_profile_free(first);
}

static void keys_are_renewed_unasked_and_never_used_after_their_end(void **state)
{
	(void)state;
	write_command("test -e runs && test $(wc -l <runs) = 2 && exit 1\n" COUNTING(
	    ", \"Expiration\": \"%s\"") " $(date -u -d '2 seconds' +%FT%T.%NZ)");
	load(COMMAND, "");
	await(is_failing());
	await(strstr(get(), "status 1") != NULL);
	write_command("echo '" OBJECT(", \"Expiration\": \"2001-01-01T00:00:00Z\"") "'");
	await(strstr(get(), "already expired; check the clock") != NULL);
}

static void a_hanging_command_holds_neither_a_hurried_target_nor_another_file(void **state)
{
	(void)state;
	write_command("touch ran; sleep 100");
	load(COMMAND, "");
	target.is_hurried = true;
	assert_string_equal(get(), "the credentials for S3: they have not arrived yet");
	await(access("ran", F_OK) == 0);
	target.is_hurried = false;
	load(ENDPOINT "credential_process = echo '" OBJECT(", \"SessionToken\": \"t\"") "'", "");
	assert_string_equal(get(), "t");
}

#define KEYS(token) "aws_access_key_id = id\naws_secret_access_key = s\naws_session_token = " token "\n"

static void a_file_is_read_again_for_its_keys_alone(void **state)
{
	(void)state;
	load(ENDPOINT KEYS("1"), "");
	assert_string_equal(get(), "1");
	assert_false(credential_source_replace(source, &target, profile));
	write_file("file", "", KEYS("half"));
	assert_false(credential_source_replace(source, &target, profile));
	write_file("file", ENDPOINT, KEYS("2"));
	assert_int_equal(chmod("file", 0666), 0);
	assert_false(credential_source_replace(source, &target, profile));
	assert_int_equal(chmod("file", 0600), 0);
	assert_true(credential_source_replace(source, &target, profile));
	assert_string_equal(get(), "2");
}

static void variables_do_not_stand_in_for_a_missing_file(void **state)
{
	(void)state;
	setenv("AWS_ACCESS_KEY_ID", "a", 1);
	setenv("AWS_SECRET_ACCESS_KEY", "b", 1);
	load("", "it is missing");
	assert_string_equal(get(), "the credentials for S3: it is missing");
	assert_true(is_failing());
	load(ENDPOINT KEYS("1"), "");
	assert_string_equal(get(), "1");
	assert_false(is_failing());
	load(ENDPOINT KEYS("1"), "it has gone");
	assert_string_equal(get(), "1");
	assert_true(is_failing());
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_command_gets_its_words_without_a_shell),
		TEST(a_command_inherits_no_descriptor_and_no_token),
		TEST(a_command_that_others_can_change_is_not_run),
		TEST(bad_output_is_named_without_its_text),
		TEST(times_of_expiry_are_read_in_their_usual_forms),
		TEST(a_hanging_command_is_killed_and_a_lasting_child_is_not_awaited),
		TEST(keys_are_kept_until_they_are_refused),
		TEST(keys_are_renewed_unasked_and_never_used_after_their_end),
		TEST(a_hanging_command_holds_neither_a_hurried_target_nor_another_file),
		TEST(a_file_is_read_again_for_its_keys_alone),
		TEST(variables_do_not_stand_in_for_a_missing_file),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
