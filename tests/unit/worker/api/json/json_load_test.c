#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/random.h"
#include "common/text/json_string.h"
#include "worker/api/json/json_load.h"

#define LONG "0123456789abcdefghijklmnopqrstuvwxyz:,{}[] 0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"

static const char document[] =
    "[{\"a\":\"" LONG "\",\"" LONG "\" : \"short\",\"b\":[\"\",\"x" LONG "\",1,null]},"
    "\"" LONG "\\\"" LONG "\",\"" LONG "\\\\\",\"\xc3\xa4" LONG "\",{\"c\":\"y" LONG "\"}]";

/* Returns true if the text is JSON. */
static bool assert_as_jansson(struct bytes text)
{
	json_error_t ours, theirs;
	json_t *got = json_load_text(text, JSON_ALLOW_NUL, &ours);
	json_t *wanted =
	    json_loadb((const char *)text.data, text.size, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &theirs);
	bool is_json = wanted != NULL;

	if (is_json) {
		assert_true(json_equal(got, wanted));
	} else {
		assert_null(got);
		assert_string_equal(ours.text, theirs.text);
		assert_int_equal(ours.position, theirs.position);
	}
	json_decref(got);
	json_decref(wanted);
	return is_json;
}

static void long_values_return_to_their_places(void **state)
{
	(void)state;
	assert_true(assert_as_jansson(bytes_text(document)));
}

static void every_beginning_is_refused_alike(void **state)
{
	(void)state;
	for (size_t size = 0; size < sizeof(document) - 1; size++)
		assert_false(assert_as_jansson(bytes_of(document, size)));
}

static void changed_texts_are_read_alike(void **state)
{
	static const char telling[] = "\"\"\\:,[]{} \n\x7f\xff";
	struct random dice = { 1 };
	char text[sizeof(document)];
	size_t good = 0;

	(void)state;
	for (int round = 0; round < 20000; round++) {
		memcpy(text, document, sizeof(text));
		for (int i = 0; i <= round % 3; i++)
			text[random_below(&dice, sizeof(text) - 1)] =
			    telling[random_below(&dice, sizeof(telling))];
		good += assert_as_jansson(bytes_of(text, sizeof(text) - 1));
	}
	assert_in_range(good, 1000, 19000);
}

static void every_byte_is_judged_at_every_place(void **state)
{
	uint8_t text[20];

	(void)state;
	for (size_t at = 0; at < sizeof(text); at++)
		for (unsigned c = 0; c < 256; c++) {
			bool literal = c >= ' ' && c < 0x7f && c != '"' && c != '\\';

			memset(text, '~', sizeof(text));
			text[at] = (uint8_t)c;
			assert_int_equal(
			    text_literal_bytes(bytes_of(text, sizeof(text))), literal ? sizeof(text) : at);
		}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(long_values_return_to_their_places),
		cmocka_unit_test(every_beginning_is_refused_alike),
		cmocka_unit_test(changed_texts_are_read_alike),
		cmocka_unit_test(every_byte_is_judged_at_every_place),
	};

	return cmocka_run_group_tests_name("json_load", tests, NULL, NULL);
}
