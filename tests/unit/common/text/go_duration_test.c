#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/text/go_duration.h"

static void expect(const char *text, enum go_duration result, int64_t expected)
{
	int64_t ns;

	assert_int_equal(go_duration_parse(bytes_text(text), &ns), result);
	assert_int_equal(ns, expected);
}

static void terms_add_up_in_any_order(void **)
{
	expect("-0", GO_DURATION_OK, 0);
	expect("+30m1h", GO_DURATION_OK, 5400000000000);
	expect("-.5s1.us", GO_DURATION_OK, -500001000);
	expect("1\u00b5s1\u03bcs1.9ns", GO_DURATION_OK, 2001);
}

static void what_is_too_large_counts_as_the_largest(void **)
{
	expect("9223372036854775807ns", GO_DURATION_OK, INT64_MAX);
	expect("9223372036854775808ns", GO_DURATION_TOO_LARGE, INT64_MAX);
	expect("18446744073709551617ns1s", GO_DURATION_TOO_LARGE, INT64_MAX);
	expect("2000000h2000000h", GO_DURATION_TOO_LARGE, INT64_MAX);
	expect("-3000000h", GO_DURATION_TOO_LARGE, -INT64_MAX);
}

static void each_term_needs_a_number_and_a_unit(void **)
{
	static const char *const texts[] = { "", "-", "1", "00", "s", ".s", "1d", "1 s", "1.2.3s", "1e3s",
		"--1s", "1s1", "3000000h1", NULL };
	int64_t ns;

	for (const char *const *text = texts; *text != NULL; text++)
		assert_int_equal(go_duration_parse(bytes_text(*text), &ns), GO_DURATION_MALFORMED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(terms_add_up_in_any_order),
		cmocka_unit_test(what_is_too_large_counts_as_the_largest),
		cmocka_unit_test(each_term_needs_a_number_and_a_unit),
	};

	return cmocka_run_group_tests_name("go_duration", tests, NULL, NULL);
}
