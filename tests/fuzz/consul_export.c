/* What holdfastctl imports from Consul, in any encoding. The first byte is the size of the pieces, which must not matter. */
#include <assert.h>
#include <sys/param.h>

#include "common/encoding.h"
#include "ctl/consul_entry.h"
#include "ctl/entry_cutter.h"
#include "tests/fuzz/common/fuzz.h"

/* Appends the put, or the cause of its refusal. */
static void tell_entry(const struct entry_cutter *cutter, struct buf *story)
{
	const size_t before = story->size;
	bool flagless;
	json_t *put = consul_entry_read(buf_bytes(&cutter->entry), cutter->entry_line, &flagless, story);

	assert((put != NULL) == (story->size == before));
	if (put == NULL)
		return;
	assert(json_string_length(json_object_get(put, "key")) > 0);
	buf_printf(story, "%s=%s\n", json_string_value(json_object_get(put, "key")),
	    json_string_value(json_object_get(put, "value64")));
	json_decref(put);
}

static void tell_export(struct bytes raw, size_t step, struct buf *story)
{
	struct line_decoder decoder = { 0 };
	struct entry_cutter cutter = { 0 };
	struct buf text = { 0 };
	enum cut_result result = CUT_INCOMPLETE;
	bool valid = true, last = false;

	/* The marks at the beginning come in one piece. */
	for (size_t at = 0, end = MIN(64, raw.size); valid && !last && result != CUT_REFUSED;
	     end = MIN(end + step, raw.size)) {
		struct bytes rest = bytes_of(raw.data + at, end - at), piece;

		last = end == raw.size;
		buf_clear(&text);
		valid = encoding_next_piece(&decoder, &rest, last, &text);
		at = end - rest.size;
		piece = buf_bytes(&text);
		while ((result = entry_cutter_next(&cutter, &piece, last && valid, story)) == CUT_ENTRY)
			tell_entry(&cutter, story);
	}
	entry_cutter_fini(&cutter);
	buf_free(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buf whole = { 0 }, cut = { 0 };

	if (size == 0)
		return 0;
	tell_export(bytes_of(data + 1, size - 1), size, &whole);
	tell_export(bytes_of(data + 1, size - 1), data[0] + 1U, &cut);
	assert(bytes_equal(buf_bytes(&whole), buf_bytes(&cut)));
	buf_free(&whole);
	buf_free(&cut);
	return 0;
}
