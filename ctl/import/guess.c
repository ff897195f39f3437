#include "ctl/import/guess.h"

#include <ctype.h>

#include "common/text/base64.h"
#include "common/text/json_scan.h"
#include "common/text/text.h"

/* Four characters decode to some text by accident in about one word of thirty. */
#define SHORT_BYTES 4
/* Random base64 of this size has letters of both cases. */
#define OPAQUE_BYTES_LEAST 16

enum looks {
	LOOKS_EMPTY,
	LOOKS_ENCODED,
	LOOKS_NOT_BASE64,
	LOOKS_WORD,
	LOOKS_FOREIGN,
	LOOKS_JUMBLE,
	LOOKS_SHORT_TEXT,
	LOOKS_OPAQUE
};

static size_t count_characters(struct bytes text, int (*is_of_class)(int))
{
	size_t count = 0;

	for (size_t at = 0; at < text.size; at++)
		count += is_of_class(text.data[at]) != 0;
	return count;
}

static int is_typed_ascii(int c)
{
	return isprint(c) || c == '\t' || c == '\n' || c == '\r';
}

/* People write "ext4", "INFO" and "ReadOnly", but not "q8tZ". */
static bool has_jumbled_case(struct bytes text)
{
	for (size_t at = 1; at < text.size; at++)
		if (isupper(text.data[at]) && (at + 1 == text.size || !islower(text.data[at + 1])))
			return count_characters(text, islower) > 0;
	return false;
}

static enum looks judge_base64(struct bytes text, struct bytes decoded)
{
	const bool is_text = text.size <= SHORT_BYTES ? count_characters(decoded, isalnum) == decoded.size
						      : text_is_plain(decoded);

	/* Many numbers decode to UTF-8, but base64 of ASCII never begins with a digit. */
	if (count_characters(text, isdigit) == text.size)
		return LOOKS_WORD;
	if (is_text || text.data[text.size - 1] == '=')
		return LOOKS_ENCODED;
	if (text.size >= OPAQUE_BYTES_LEAST && count_characters(text, isupper) > 0 &&
	    count_characters(text, islower) > 0)
		return LOOKS_OPAQUE;
	/* "file" and "Disk" decode to text too. */
	if (count_characters(bytes_of(text.data + 1, text.size - 1), islower) == text.size - 1)
		return isdigit(text.data[0]) && text_is_plain(decoded) ? LOOKS_FOREIGN : LOOKS_WORD;
	if (count_characters(decoded, is_typed_ascii) == decoded.size)
		return LOOKS_SHORT_TEXT;
	if (has_jumbled_case(text) || decoded.data[0] == '\0')
		return LOOKS_JUMBLE;
	return text_is_plain(decoded) ? LOOKS_FOREIGN : LOOKS_WORD;
}

/* `literal` is a value of JSON, as it is written. Some encoders escape the slash. */
static enum looks judge_literal(struct bytes literal)
{
	json_t *string;
	struct buf decoded = { 0 };
	struct bytes text;
	enum looks looks = LOOKS_NOT_BASE64;

	if (literal.size == 0 || text_is(literal, "null") || text_is(literal, "\"\""))
		return LOOKS_EMPTY;
	if (!json_begins_with(literal, '"'))
		return LOOKS_NOT_BASE64;
	string = json_loadb((const char *)literal.data, literal.size, JSON_DECODE_ANY, NULL);
	text = bytes_of(json_string_value(string), json_string_length(string));
	if (text.size > 0 && text_base64_decode(text, &decoded))
		looks = judge_base64(text, buf_bytes(&decoded));
	buf_free(&decoded);
	json_decref(string);
	return looks;
}

void guess_add(struct guess *g, struct bytes entry)
{
	const enum entry_form form = entry_form_of(entry);
	enum looks value;

	if (form != ENTRY_BARE) {
		g->others = form;
		return;
	}
	value = judge_literal(json_find_member(entry, "value"));
	g->entries++;
	g->encoded_keys += judge_literal(json_find_member(entry, "key")) == LOOKS_ENCODED;
	g->encoded += value == LOOKS_ENCODED;
	g->not_base64 += value == LOOKS_NOT_BASE64;
	g->words += value == LOOKS_WORD || value == LOOKS_FOREIGN || value == LOOKS_JUMBLE;
	g->foreign += value == LOOKS_FOREIGN;
	g->jumbles += value == LOOKS_JUMBLE;
	g->short_texts += value == LOOKS_SHORT_TEXT;
	g->opaque += value == LOOKS_OPAQUE;
}

bool guess_values_are_encoded(const struct guess *g)
{
	return g->encoded + g->short_texts > 0 && g->not_base64 + g->words == 0;
}

bool guess_has_two_readings(const struct guess *g)
{
	return g->not_base64 == 0 && g->encoded + g->words + g->short_texts + g->opaque > 0;
}

bool guess_keys_are_encoded(const struct guess *g)
{
	return g->encoded_keys > 0 && g->encoded_keys == g->entries && g->not_base64 == 0;
}

enum entry_form guess_form(const struct guess *g)
{
	if (g->others == ENTRY_HOLDFAST)
		return ENTRY_HOLDFAST;
	if (g->others == ENTRY_ETCD)
		return g->not_base64 + g->words == 0 ? ENTRY_ETCD : ENTRY_BARE;
	if (g->others == ENTRY_CONSUL)
		return g->not_base64 == 0 ? ENTRY_CONSUL : ENTRY_BARE;
	/* Consul takes a file without flags, but no tool writes etcd's keys without their revisions. So that is only a suspicion. */
	if (guess_keys_are_encoded(g))
		return ENTRY_BARE;
	/* Beside a value that is surely encoded, a jumble is a few binary bytes, but "8080" may be either. */
	if (g->not_base64 == 0 && g->encoded > 0)
		return g->words == g->jumbles ? ENTRY_CONSUL : ENTRY_BARE;
	/* Beside a word, a short text is an accident. */
	if (g->not_base64 == 0)
		return g->words == 0 ? ENTRY_CONSUL : ENTRY_PLAIN;
	/* A plain file may hold a few secrets in base64. A file in base64 may hold a few mistakes. */
	return g->not_base64 + g->words + g->short_texts > g->encoded ? ENTRY_PLAIN : ENTRY_BARE;
}
