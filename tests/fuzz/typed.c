/* The readers of people's text: what they make is plain, or a sentence says what is wrong. */
#include <assert.h>
#include <stdlib.h>

#include "common/net/addr_input.h"
#include "common/text/encoding.h"
#include "common/text/escape.h"
#include "common/net/pem.h"
#include "common/text/quantity.h"
#include "tests/fuzz/common/fuzz.h"

static void try_reader(bool (*read)(struct bytes raw, struct buf *to, struct buf *why), struct bytes in)
{
	struct buf text = { 0 }, why = { 0 };
	bool good = read(in, &text, &why);

	assert(good == (why.size == 0));
	assert(!good || strlen(buf_text(&text)) == text.size);
	assert(!good || strchr(buf_text(&text), '\r') == NULL);
	buf_free(&text);
	buf_free(&why);
}

static void try_address(char *(*read)(struct bytes text), struct bytes in)
{
	char *strict = read(in), *again = strict != NULL ? read(bytes_text(strict)) : NULL;
	struct endpoint e;

	assert(strict == NULL || (endpoint_parse(bytes_text(strict), &e) && strcmp(strict, again) == 0));
	free(strict);
	free(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes in = bytes_of(data, size);
	struct buf made = { 0 }, why = { 0 };
	uint64_t value;

	try_reader(encoding_read_lines, in);
	try_reader(encoding_read_word, in);
	try_reader(pem_read, in);
	try_address(addr_input_http, in);
	try_address(addr_input_peer, in);
	quantity_parse_ms(in, &value);
	quantity_parse_bytes(in, &value);
	pem_is_meant(in);
	escape_text(&made, in, "");
	assert(encoding_check(buf_bytes(&made), 1, &why) && strchr(buf_text(&made), '\033') == NULL);
	buf_free(&made);
	buf_free(&why);
	return 0;
}
