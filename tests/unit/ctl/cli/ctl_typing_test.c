/* What holdfastctl reads from a person, and what it lets a shell type. */
#include <pty.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "ctl/io/confirm.h"
#include "ctl/io/output.h"
#include "ctl/cli/typed_line.h"

/* Returns the exit status of a process that asks, and has `typed` on its standard input. */
static int ask_with_input(const char *typed, bool terminal)
{
	int ends[2], status;
	pid_t child;

	assert_int_equal(terminal ? openpty(&ends[1], &ends[0], NULL, NULL, NULL) : pipe(ends), 0);
	assert_int_equal(write(ends[1], typed, strlen(typed)), strlen(typed));
	fflush(NULL);
	if ((child = fork()) == 0) {
		/* As a shell does for a typed command. */
		setpgid(0, 0);
		dup2(ends[0], STDIN_FILENO);
		dup2(terminal ? ends[0] : ends[1], STDERR_FILENO);
		confirm_ask("Go on?");
		_exit(EXIT_OK);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	close(ends[0]);
	close(ends[1]);
	assert_true(WIFEXITED(status));
	return WEXITSTATUS(status);
}

static void only_a_terminal_is_asked_and_only_yes_counts(void **state)
{
	(void)state;
	assert_int_equal(ask_with_input("y\n", true), EXIT_OK);
	assert_int_equal(ask_with_input("no\n", true), EXIT_FAILED);
	assert_int_equal(ask_with_input("yes, but not now\n", true), EXIT_FAILED);
	assert_int_equal(ask_with_input("no\n", false), EXIT_OK);
}

/* NULL: nothing may be offered. */
static void expect_continuation(const char *text, const char *rest, const char *wanted)
{
	struct typed_line line = typed_line_split(text);
	struct buf typed = { 0 };

	assert_int_equal(typed_line_continue(&line, rest, &typed), wanted != NULL);
	if (wanted != NULL)
		assert_string_equal(buf_text(&typed), wanted);
	buf_free(&typed);
	typed_line_free(&line);
}

static void a_name_stays_text_in_any_quotation(void **state)
{
	(void)state;
	expect_continuation("get a", "/b $(c);~", "/b\\ \\$\\(c\\)\\;\\~");
	expect_continuation("get a\\", "$b", "$b");
	expect_continuation("get 'a", " $b", " $b");
	expect_continuation("get 'a", "';b", NULL);
	expect_continuation("get \"a", " 'b", " 'b");
	expect_continuation("get \"a", "$(b)", NULL);
	expect_continuation("get \"a", "!b", NULL);
	expect_continuation("get \"a\\", "b", NULL);
}

static void a_line_is_split_as_a_shell_does(void **state)
{
	struct typed_line line = typed_line_split(" a\\ b  '' \"c\\\"\\d\"'\\' e");

	(void)state;
	assert_int_equal(line.count, 3);
	assert_string_equal(line.words[0], "a b");
	assert_string_equal(line.words[1], "");
	assert_string_equal(line.words[2], "c\"\\d\\");
	assert_null(line.words[3]);
	assert_string_equal(buf_text(&line.current), "e");
	typed_line_free(&line);
}

static void durations_have_units(void **state)
{
	(void)state;
	assert_string_equal(quantity_duration(0).text, "0ms");
	assert_string_equal(quantity_duration(1599).text, "1.5s");
	assert_string_equal(quantity_duration(228170).text, "3m48s");
	assert_string_equal(quantity_duration(86401000).text, "1d1s");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_terminal_is_asked_and_only_yes_counts),
		cmocka_unit_test(a_name_stays_text_in_any_quotation),
		cmocka_unit_test(a_line_is_split_as_a_shell_does),
		cmocka_unit_test(durations_have_units),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
