#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/text/hex.h"
#include "common/text/url.h"

static const struct bytes sample = { (const uint8_t *)"aZ9-._~ /%*\0\x7f\xe4", 14 };

static void encoding_keeps_only_what_is_named(void **)
{
	SCOPED_BUF all = { 0 }, most = { 0 };

	percent_encode(&all, sample);
	assert_string_equal(buf_text(&all), "aZ9-._~%20%2F%25%2A%00%7F%E4");
	percent_encode_except(&most, sample, "/ ");
	assert_string_equal(buf_text(&most), "aZ9-._~ /%25%2A%00%7F%E4");
}

static void escaping_keeps_what_is_printable_and_no_mark(void **)
{
	SCOPED_BUF to = { 0 };

	percent_escape(&to, sample, "*");
	assert_string_equal(buf_text(&to), "aZ9-._~ /%%2A%00%7F%E4");
}

static void hex_is_written_in_lower_case_and_read_in_both(void **)
{
	SCOPED_BUF to = { 0 };

	hex_put(&to, bytes_from(sample, 10));
	assert_string_equal(buf_text(&to), "2a007fe4");
	for (unsigned c = 1; c <= UINT8_MAX; c++) {
		const char text[] = { (char)c, '\0' };
		char *end;
		const long value = strtol(text, &end, 16);

		assert_int_equal(hex_digit((uint8_t)c), end == text ? -1 : value);
	}
}

static void the_authority_needs_no_scheme(void **)
{
	static const char *const rows[][2] = { { "https://a:1/b://c", "a:1" }, { "a:1/b", "a:1" },
		{ "http://[::1]", "[::1]" }, { "http:///a", "" }, { "", "" } };

	for (size_t i = 0; i < countof(rows); i++)
		assert_true(bytes_equal(url_authority(bytes_text(rows[i][0])), bytes_text(rows[i][1])));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(encoding_keeps_only_what_is_named),
		cmocka_unit_test(escaping_keeps_what_is_printable_and_no_mark),
		cmocka_unit_test(hex_is_written_in_lower_case_and_read_in_both),
		cmocka_unit_test(the_authority_needs_no_scheme),
	};

	return cmocka_run_group_tests_name("url", tests, NULL, NULL);
}
