#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/soft_assert.h"
#include "tests/common/child.h"

#define LINE(condition, function, count)                                                                     \
	"an internal check has failed, please report this bug: " condition " file=" __FILE__                 \
	" function=" function " count=" count "\n"

__attribute__((format(printf, 1, 2))) static void log_to_stderr(const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	(void)vfprintf(stderr, format, ap);
	va_end(ap);
	(void)fputc('\n', stderr);
}

static void check_even(int number)
{
	soft_assert(number % 2 == 0);
}

static void check_small(int number)
{
	soft_assert(number < 9);
}

static void check_ten_numbers(void *arg)
{
	(void)arg;
	for (int number = 0; number < 10; number++) {
		check_even(number);
		check_small(number);
	}
}

static void check_as_a_node(void *arg)
{
	soft_assert_log_to(log_to_stderr);
	check_ten_numbers(arg);
}

static void a_test_ends_at_the_first_failure(void **state)
{
	struct buf said = { 0 };
	const int status = child_run(check_ten_numbers, NULL, &said);

	(void)state;
	assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
	assert_non_null(strstr(buf_text(&said), LINE("number % 2 == 0", "check_even", "1")));
	buf_free(&said);
}

static void a_node_counts_each_assertion_and_logs_ever_less_often(void **state)
{
	struct buf said = { 0 };

	(void)state;
	assert_int_equal(child_run(check_as_a_node, NULL, &said), 0);
	assert_string_equal(buf_text(&said),
	    LINE("number % 2 == 0", "check_even", "1") LINE("number % 2 == 0", "check_even", "2")
		LINE("number % 2 == 0", "check_even", "4") LINE("number < 9", "check_small", "1"));
	buf_free(&said);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_test_ends_at_the_first_failure),
		cmocka_unit_test(a_node_counts_each_assertion_and_logs_ever_less_often),
	};

	return cmocka_run_group_tests_name("soft_assert", tests, NULL, NULL);
}
