#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "worker/http/message/message.h"

/* The classes of bytes and the filter of names, each beside a plain reference. */

static void bytes_have_the_classes_of_rfc_9110(void **state)
{
	(void)state;
	for (int c = 0; c <= UINT8_MAX; c++) {
		const bool of_value = c == '\t' || (c >= ' ' && c != 0x7f);
		const bool of_token = isalnum(c) || (c != 0 && strchr("!#$%&'*+-.^_`|~", c) != NULL);

		assert_int_equal(field_byte_classes[c], of_value * BYTE_OF_VALUE | of_token * BYTE_OF_TOKEN);
	}
}

static void a_header_is_found_in_any_case_and_until_it_is_cleared(void **state)
{
	static const char *const names[][2] = { { "If-Match", "if-match" }, { "origin", "ORIGIN" },
		{ "-", "-" } };
	struct request q;

	(void)state;
	for (size_t i = 0; i < countof(names); i++) {
		request_clear(&q);
		assert_false(request_may_have(&q, names[i][1]));
		assert_null(request_header(&q, names[i][1]));
		request_add_header(&q, bytes_text(names[i][0]), bytes_text("first"));
		request_add_header(&q, bytes_text("Other"), bytes_text("other"));
		assert_true(request_may_have(&q, names[i][1]));
		assert_ptr_equal(request_header(&q, names[i][1]), &q.headers[0].value);
		assert_null(request_header(&q, "Otter"));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(bytes_have_the_classes_of_rfc_9110),
		cmocka_unit_test(a_header_is_found_in_any_case_and_until_it_is_cleared),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
