/*
 * What holdfastctl imports, in any format. The first byte is the size of the pieces, which must not matter.
 *
 * A refusal has a reason.
 */
#include <assert.h>
#include <sys/param.h>

#include "common/text/base64.h"
#include "common/text/json_check.h"
#include "common/format/file_format.h"
#include "ctl/import/document.h"
#include "ctl/import/entry_cutter.h"
#include "tests/fuzz/common/fuzz.h"

/* Appends the put of each form, or the cause of its refusal. */
static void tell_entry(const struct entry_cutter *cutter, struct buf *story)
{
	buf_printf(story, "form %d, %d\n", entry_form_of(buf_bytes(&cutter->entry)),
	    entry_may_be_encoded(buf_bytes(&cutter->entry)));
	for (enum entry_form form = ENTRY_PLAIN; form <= ENTRY_HOLDFAST; form++) {
		const size_t before = story->size;
		json_t *put = entry_read(buf_bytes(&cutter->entry), cutter->entry_line, form, story);
		const char *key = json_string_value(json_object_get(put, "key64")),
			   *value = json_string_value(json_object_get(put, "value64"));

		assert((put != NULL) == (story->size == before));
		assert(put == NULL || (text_base64_decode(bytes_text(key), story) && story->size > before &&
					  text_base64_decode(bytes_text(value), story)));
		json_decref(put);
	}
}

/* jansson is stricter only about names: it refuses \u0000 in them, and sees through their escapes. */
static void compare_with_jansson(struct bytes text)
{
	const struct json_checked checked = json_check(text);
	const bool is_valid = checked.mistake[0] == '\0';
	json_error_t error;
	json_t *value = json_loadb((const char *)text.data, is_valid ? checked.end : text.size,
	    JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL | JSON_DECODE_ANY | JSON_REJECT_DUPLICATES, &error);

	assert(checked.end <= text.size);
	if (value != NULL)
		assert(is_valid || memchr(text.data, '\0', text.size) != NULL);
	else if (is_valid)
		assert(json_error_code(&error) == json_error_null_byte_in_key ||
		       json_error_code(&error) == json_error_duplicate_key ||
		       json_error_code(&error) == json_error_stack_overflow);
	json_decref(value);
}

/* The entries of a document are valid JSON. */
static void check_document(struct bytes text, enum entry_form named)
{
	struct document d = { .named = named };
	struct buf why = { 0 };
	const bool good = document_read(&d, text, &why);

	assert(good == (why.size == 0));
	while (good && document_next(&d))
		assert(json_check(buf_bytes(&d.entry)).end == d.entry.size);
	document_fini(&d);
	buf_free(&why);
}

static void tell_export(struct bytes raw, size_t step, struct buf *story)
{
	struct entry_cutter cutter = { 0 };
	enum cut_result result = CUT_INCOMPLETE;

	for (size_t at = 0; at <= raw.size && result != CUT_REFUSED; at += step) {
		struct bytes piece = bytes_of(raw.data + at, MIN(step, raw.size - at));

		while (
		    (result = entry_cutter_next(&cutter, &piece, at + step > raw.size, story)) == CUT_ENTRY)
			tell_entry(&cutter, story);
	}
	entry_cutter_fini(&cutter);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buf whole = { 0 }, cut = { 0 };

	if (size == 0)
		return 0;
	assert(file_format_explain(file_format_of(bytes_of(data + 1, size - 1))) != NULL);
	compare_with_jansson(bytes_of(data + 1, size - 1));
	check_document(bytes_of(data + 1, size - 1), data[0] % 2 == 0 ? ENTRY_BARE : ENTRY_PLAIN);
	tell_export(bytes_of(data + 1, size - 1), size, &whole);
	tell_export(bytes_of(data + 1, size - 1), data[0] + 1U, &cut);
	assert(bytes_equal(buf_bytes(&whole), buf_bytes(&cut)));
	buf_free(&whole);
	buf_free(&cut);
	return 0;
}
