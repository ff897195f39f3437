/*
 * The export of Consul, when it comes byte by byte. tests/system/ctl/import/ctl_consul_test.py has its other forms, and its mistakes.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/text/base64.h"
#include "ctl/import/entry.h"
#include "ctl/import/entry_cutter.h"

/* Appends "KEY VALUE FLAGS;" for each entry that ends in this piece. */
static enum cut_result tell_entries(
    struct entry_cutter *cutter, struct bytes piece, bool last, struct buf *story)
{
	enum cut_result result;

	while ((result = entry_cutter_next(cutter, &piece, last, story)) == CUT_ENTRY) {
		json_t *put = entry_read(buf_bytes(&cutter->entry), cutter->entry_line, ENTRY_CONSUL, story);
		const char *key, *value, *flags = "-";

		assert_int_equal(
		    json_unpack(put, "{sssss?s!}", "key64", &key, "value64", &value, "flags", &flags), 0);
		assert_true(text_base64_decode(bytes_text(key), story));
		buf_printf(story, " %s %s;", value, flags);
		json_decref(put);
	}
	return result;
}

static void expect_entries(struct bytes raw, enum cut_result end, const char *expected)
{
	struct entry_cutter cutter = { 0 };
	struct buf story = { 0 };
	enum cut_result result = CUT_INCOMPLETE;

	for (size_t at = 0; at < raw.size && result != CUT_REFUSED; at++)
		result = tell_entries(&cutter, bytes_of(raw.data + at, 1), at + 1 == raw.size, &story);
	assert_string_equal(buf_text(&story), expected);
	assert_int_equal(result, end);
	entry_cutter_fini(&cutter);
	buf_free(&story);
}

static void strings_do_not_end_an_entry(void **state)
{
	(void)state;
	expect_entries(
	    bytes_text("[{\"key\":\"\\\"}\",\"value\":\"MQ==\"},{\"key\":\"\\\\\",\"value\":null}]"),
	    CUT_INCOMPLETE, "\"} MQ== -;\\  -;");
}

static void flags_keep_all_their_digits(void **state)
{
	(void)state;
	expect_entries(bytes_text("[{\"key\":\"flags\",\"flags\" : 18446744073709551615,\"value\":\"\"},"
				  "{\"key\":\"lock\",\"value\":\"\",\"Flags\":3304740253564472300}]"),
	    CUT_INCOMPLETE, "flags  18446744073709551615;lock  3304740253564472344;");
}

static void a_wrapped_value_loses_its_line_ends(void **state)
{
	(void)state;
	expect_entries(
	    bytes_text("[{\"key\":\"k\",\"value\":\"Zm9v\\r\\nYg==\\n\"}]"), CUT_INCOMPLETE, "k Zm9vYg== -;");
}

static void a_key_of_line_ends_is_empty(void **state)
{
	struct buf why = { 0 };

	(void)state;
	assert_null(entry_read(bytes_text("{\"key\":\"\\n\"}"), 1, ENTRY_ETCD, &why));
	assert_string_equal(buf_text(&why), ": it needs a key");
	buf_free(&why);
}

static void a_character_may_lie_in_two_pieces(void **state)
{
	static const char text[] = "\ufeff[{\"key\":\"\U0001f600\",\"flags\":0,\"value\":\"\"}]";

	(void)state;
	expect_entries(bytes_text(text), CUT_INCOMPLETE, "\U0001f600  -;");
}

static void an_export_that_is_cut_off_between_entries_is_refused(void **state)
{
	(void)state;
	expect_entries(bytes_text("[\r\n{\"key\":\"a\",\"value\":\"\"}"), CUT_REFUSED,
	    "a  -;the input ends at line 2, before its array is closed");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(strings_do_not_end_an_entry),
		cmocka_unit_test(flags_keep_all_their_digits),
		cmocka_unit_test(a_wrapped_value_loses_its_line_ends),
		cmocka_unit_test(a_key_of_line_ends_is_empty),
		cmocka_unit_test(a_character_may_lie_in_two_pieces),
		cmocka_unit_test(an_export_that_is_cut_off_between_entries_is_refused),
	};

	return cmocka_run_group_tests_name("consul_export", tests, NULL, NULL);
}
