#include "common/text/encoding.h"

#include <inttypes.h>

#include "common/text/unicode.h"

struct bytes encoding_skip_mark(struct bytes text)
{
	bytes_skip(&text, bytes_text("\ufeff"));
	return text;
}

bool encoding_check(struct bytes text, uint64_t line, struct buf *why)
{
	for (size_t at = 0, size; at < text.size; at += size) {
		uint32_t c;

		if ((size = unicode_read(bytes_from(text, at), &c)) == 0 || c == 0) {
			buf_printf(why,
			    "line %" PRIu64
			    " is not UTF-8 (byte 0x%02X); convert it with iconv -f UTF-16 -t UTF-8, "
			    "or with its own encoding after -f, such as WINDOWS-1252",
			    line, text.data[at]);
			return false;
		}
		line += c == '\n';
	}
	return true;
}

bool encoding_read_line(struct bytes *line, uint64_t number, struct buf *why)
{
	if (!encoding_check(*line, number, why))
		return false;
	*line = encoding_skip_mark(*line);
	line->size -= line->size > 0 && line->data[line->size - 1] == '\n';
	line->size -= line->size > 0 && line->data[line->size - 1] == '\r';
	if (!bytes_has(*line, '\r'))
		return true;
	buf_printf(why, "line %" PRIu64 " has a CR without an LF; convert it with mac2unix", number);
	return false;
}

bool encoding_read_lines(struct bytes raw, struct buf *to, struct buf *why)
{
	for (uint64_t number = 1; raw.size > 0; number++) {
		const uint8_t *end = memchr(raw.data, '\n', raw.size);
		struct bytes line = bytes_of(raw.data, end != NULL ? (size_t)(end - raw.data) + 1 : raw.size);

		raw = bytes_from(raw, line.size);
		if (!encoding_read_line(&line, number, why))
			return false;
		buf_append(to, line);
		buf_append_text(to, "\n");
	}
	return true;
}

bool encoding_begins_with_quote(struct bytes text)
{
	return text.size > 0 && (text.data[0] == '"' || text.data[0] == '\'');
}

bool encoding_begins_with_curly_quote(struct bytes text)
{
	uint32_t c = 0;

	return text.size > 0 && unicode_read(text, &c) > 0 &&
	       (c == U'\u00ab' || (c >= U'\u2018' && c <= U'\u201f'));
}

struct bytes encoding_strip(struct bytes text)
{
	text = unicode_trim(text);
	while (encoding_begins_with_quote(text) &&
	       memchr(text.data + 1, text.data[0], text.size - 1) == text.data + text.size - 1)
		text = unicode_trim(bytes_of(text.data + 1, text.size - 2));
	return text;
}

static bool check_word(struct bytes word, struct buf *why)
{
	struct buf hidden = { 0 };
	size_t ascii = 0;

	while (ascii < word.size && word.data[ascii] > ' ' && word.data[ascii] <= '~')
		ascii++;
	if (word.size == 0)
		buf_append_text(why, "it is empty");
	else if (ascii == word.size)
		return true;
	else if (encoding_begins_with_curly_quote(word))
		buf_append_text(why, "it " ENCODING_CURLY);
	else if (word.data[ascii] == ' ')
		buf_append_text(why, "it has more than one word");
	else
		buf_printf(why, "it has %s inside",
		    unicode_find_hidden(word, &hidden) ? buf_text(&hidden) : "a character beyond ASCII");
	buf_free(&hidden);
	return false;
}

bool encoding_read_word(struct bytes raw, struct buf *to, struct buf *why)
{
	const struct bytes word = encoding_strip(raw);

	if (!encoding_check(raw, 1, why) || !check_word(word, why))
		return false;
	buf_append(to, word);
	return true;
}
