#include "worker/api/consul/json_tape.h"

#include <assert.h>
#include <jansson.h>

#include "tests/fuzz/common/fuzz.h"

/* The JSON of Consul's bodies. The tape takes all that jansson takes within its limits, and has the same values. It takes no
 * malformed text, and a refusal has a printable reason. */

#define JANSSON_FLAGS (JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL | JSON_DISABLE_EOF_CHECK)

/* NOLINTNEXTLINE(misc-no-recursion): TAPE_DEPTH_MAX bounds it */
static json_t *tree_of(const struct tape_item *item)
{
	const struct tape_item *part = item + 1;
	json_t *tree = item->kind == TAPE_ARRAY    ? json_array()
		       : item->kind == TAPE_OBJECT ? json_object()
						   : NULL;

	if (item->kind == TAPE_STRING)
		return json_stringn((const char *)item->data, item->size);
	if (tree == NULL)
		return json_loadb((const char *)item->data, item->size, JANSSON_FLAGS, NULL);
	for (size_t i = 0; i < tape_count(item, TAPE_ARRAY); i++, part += part->span)
		json_array_append_new(tree, tree_of(part));
	for (size_t i = 0; i < tape_count(item, TAPE_OBJECT); i++, part += 1 + part[1].span)
		json_object_setn_new(tree, (const char *)part->data, part->size, tree_of(part + 1));
	assert(part == item + item->span);
	return tree;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct json_tape tape = { 0 };
	struct buf why = { 0 };
	json_error_t error;
	const struct tape_item *first = json_tape_parse(&tape, bytes_of(data, size), &why);
	json_t *theirs = json_loadb(size > 0 ? (const char *)data : "", size, JANSSON_FLAGS, &error);
	json_t *ours = first != NULL ? tree_of(first) : NULL;

	assert((first == NULL) == (why.size > 0));
	for (size_t i = 0; i < why.size; i++)
		assert(why.data[i] >= ' ' && why.data[i] <= '~');
	/* jansson passes over a NUL behind a number or a literal. */
	if (theirs != NULL && first == NULL)
		assert(strstr(buf_text(&why), "the limits") != NULL ||
		       strstr(buf_text(&why), "'\\x00'") != NULL);
	else if (theirs != NULL)
		assert(json_equal(ours, theirs));
	else if (tape_kind_of(first) >= TAPE_STRING)
		assert(json_error_code(&error) == json_error_numeric_overflow ||
		       json_error_code(&error) == json_error_null_byte_in_key);
	json_decref(ours);
	json_decref(theirs);
	json_tape_free(&tape);
	buf_free(&why);
	return 0;
}
