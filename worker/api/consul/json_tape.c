#include "worker/api/consul/json_tape.h"

#include <ctype.h>
#include <stdio.h>

#include "common/text/json_string.h"
#include "common/text/text.h"
#include "common/text/unicode.h"

#define END_OF_TEXT (-1)
#define HIGH_SURROGATE 0xd800
#define LOW_SURROGATE 0xdc00
#define SURROGATE_BITS 10

/* The functions that take it return false after a mistake, which they have put into `why`. */
struct tape_parser {
	struct json_tape *tape;
	const uint8_t *at, *end;
	size_t values, containers;
	struct buf *why;
};

static int peek_byte(const struct tape_parser *p)
{
	return p->at < p->end ? *p->at : END_OF_TEXT;
}

static bool skip_byte(struct tape_parser *p, int wanted)
{
	bool found = peek_byte(p) == wanted;

	p->at += found;
	return found;
}

static void skip_json_blanks(struct tape_parser *p)
{
	while (p->at < p->end && (*p->at == ' ' || *p->at == '\n' || *p->at == '\t' || *p->at == '\r'))
		p->at++;
}

static bool fail_at_byte(struct tape_parser *p, const char *context)
{
	int c = peek_byte(p);

	if (c == END_OF_TEXT)
		buf_append_text(p->why, "unexpected EOF");
	else if (c >= '\a' && c <= '\r')
		buf_printf(p->why, "invalid character '\\%c' %s", "abtnvfr"[c - '\a'], context);
	else if (c < ' ' || c > '~')
		buf_printf(p->why, "invalid character '\\x%02x' %s", (unsigned)c, context);
	else
		buf_printf(
		    p->why, "invalid character '%s%c' %s", c == '\'' || c == '\\' ? "\\" : "", c, context);
	return false;
}

static size_t count_tape_items(const struct json_tape *t)
{
	return t->items.size / sizeof(struct tape_item);
}

static struct tape_item *tape_item_at(const struct json_tape *t, size_t number)
{
	return (struct tape_item *)(void *)t->items.data + number;
}

static bool add_tape_item(struct tape_parser *p, enum tape_kind kind, const uint8_t *from, const uint8_t *to)
{
	const struct tape_item item = { from, (uint32_t)(to - from), 1, kind };

	buf_append(&p->tape->items, bytes_of(&item, sizeof(item)));
	return true;
}

/* --- literals and numbers --- */

static bool parse_json_word(struct tape_parser *p, enum tape_kind kind, const char *word)
{
	const uint8_t *from = p->at;

	for (const char *letter = word; *letter != '\0'; letter++)
		if (!skip_byte(p, *letter)) {
			char context[sizeof("in literal false (expecting 'e')")];

			snprintf(context, sizeof(context), "in literal %s (expecting '%c')", word, *letter);
			return fail_at_byte(p, context);
		}
	return add_tape_item(p, kind, from, p->at);
}

static bool skip_digits(struct tape_parser *p, const char *context)
{
	const uint8_t *from = p->at;

	while (p->at < p->end && *p->at >= '0' && *p->at <= '9')
		p->at++;
	return p->at > from || fail_at_byte(p, context);
}

static bool parse_json_number(struct tape_parser *p)
{
	const uint8_t *from = p->at;
	bool negative = skip_byte(p, '-');

	if (!skip_byte(p, '0') &&
	    !skip_digits(p, negative ? "in numeric literal" : "looking for beginning of value"))
		return false;
	if (skip_byte(p, '.') && !skip_digits(p, "after decimal point in numeric literal"))
		return false;
	if (skip_byte(p, 'e') || skip_byte(p, 'E')) {
		if (!skip_byte(p, '+'))
			skip_byte(p, '-');
		if (!skip_digits(p, "in exponent of numeric literal"))
			return false;
	}
	return add_tape_item(p, TAPE_NUMBER, from, p->at);
}

/* --- strings --- */

/* Stops at a quotation mark or a backslash. */
static bool skip_plain_text(struct tape_parser *p)
{
	for (;;) {
		uint32_t c;
		size_t size;

		p->at += text_literal_bytes(bytes_of(p->at, (size_t)(p->end - p->at)));
		if (peek_byte(p) == '"' || peek_byte(p) == '\\')
			return true;
		if (peek_byte(p) < ' ' ||
		    (size = unicode_read(bytes_of(p->at, (size_t)(p->end - p->at)), &c)) == 0)
			return fail_at_byte(p, "in string literal");
		p->at += size;
	}
}

static bool parse_code_unit(struct tape_parser *p, uint32_t *out)
{
	*out = 0;
	for (int i = 0; i < 4; i++, p->at++) {
		int c = peek_byte(p);

		if (c == END_OF_TEXT || !isxdigit(c))
			return fail_at_byte(p, "in \\u hexadecimal character escape");
		*out = *out << 4 | (uint32_t)(c <= '9' ? c - '0' : (c | 0x20) - 'a' + 10);
	}
	return true;
}

static bool is_surrogate_from(uint32_t unit, uint32_t first)
{
	return unit >> SURROGATE_BITS == first >> SURROGATE_BITS;
}

static bool parse_unicode_escape(struct tape_parser *p, uint32_t *out)
{
	uint32_t low = 0;

	if (!parse_code_unit(p, out))
		return false;
	if (is_surrogate_from(*out, HIGH_SURROGATE) && skip_byte(p, '\\') && skip_byte(p, 'u') &&
	    !parse_code_unit(p, &low))
		return false;
	if (is_surrogate_from(low, LOW_SURROGATE))
		*out = 0x10000 + ((*out - HIGH_SURROGATE) << SURROGATE_BITS) + (low - LOW_SURROGATE);
	if (!is_surrogate_from(*out, HIGH_SURROGATE) && !is_surrogate_from(*out, LOW_SURROGATE))
		return true;
	buf_printf(p->why, "invalid Unicode '\\u%04X'", *out);
	return false;
}

/* Parses what follows a backslash. */
static bool parse_json_escape(struct tape_parser *p, uint32_t *out)
{
	static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";

	for (size_t i = 0; letters[i] != '\0'; i++)
		if (skip_byte(p, letters[i])) {
			*out = (uint8_t)meanings[i];
			return true;
		}
	return skip_byte(p, 'u') ? parse_unicode_escape(p, out) : fail_at_byte(p, "in string escape code");
}

/* The string began at `from`, and the parser has stopped at its first backslash. */
static bool parse_escaped_string(struct tape_parser *p, const uint8_t *from)
{
	struct buf *to = &p->tape->unescaped;
	size_t start = to->size;

	/* Items point into the buffer, so it must never move. No escape is shorter than its character. */
	if (to->data == NULL)
		buf_reserve(to, (size_t)(p->end - from));
	for (;;) {
		uint32_t c;

		buf_append(to, bytes_of(from, (size_t)(p->at - from)));
		if (*p->at++ == '"')
			return add_tape_item(p, TAPE_STRING, to->data + start, to->data + to->size);
		if (!parse_json_escape(p, &c))
			return false;
		unicode_append(to, c);
		from = p->at;
		if (!skip_plain_text(p))
			return false;
	}
}

/* Parses what follows the first quotation mark. */
static bool parse_json_string(struct tape_parser *p)
{
	const uint8_t *from = p->at;

	if (!skip_plain_text(p))
		return false;
	return skip_byte(p, '"') ? add_tape_item(p, TAPE_STRING, from, p->at - 1)
				 : parse_escaped_string(p, from);
}

/* --- containers --- */

static bool parse_json_value(struct tape_parser *p, unsigned depth);

static bool fail_for_extent(struct tape_parser *p)
{
	buf_printf(p->why, "it has more than %d levels, %d objects and arrays, or %d values, the limits",
	    TAPE_DEPTH_MAX, TAPE_CONTAINERS_MAX, TAPE_VALUES_MAX);
	return false;
}

static bool parse_member_name(struct tape_parser *p)
{
	skip_json_blanks(p);
	if (!skip_byte(p, '"'))
		return fail_at_byte(p, "looking for beginning of object key string");
	if (!parse_json_string(p))
		return false;
	skip_json_blanks(p);
	return skip_byte(p, ':') || fail_at_byte(p, "after object key");
}

/* Parses what follows the opening bracket. */
/* NOLINTNEXTLINE(misc-no-recursion): TAPE_DEPTH_MAX bounds it */
static bool parse_json_container(struct tape_parser *p, enum tape_kind kind, unsigned depth)
{
	const bool is_object = kind == TAPE_OBJECT;
	const size_t own = count_tape_items(p->tape);
	uint32_t count = 0;

	if (depth > TAPE_DEPTH_MAX || ++p->containers > TAPE_CONTAINERS_MAX)
		return fail_for_extent(p);
	add_tape_item(p, kind, p->at, p->at);
	for (skip_json_blanks(p); !skip_byte(p, is_object ? '}' : ']'); skip_json_blanks(p)) {
		if (count++ > 0 && !skip_byte(p, ','))
			return fail_at_byte(
			    p, is_object ? "after object key:value pair" : "after array element");
		if ((is_object && !parse_member_name(p)) || !parse_json_value(p, depth))
			return false;
	}
	tape_item_at(p->tape, own)->size = count;
	tape_item_at(p->tape, own)->span = (count_tape_items(p->tape) - own) & 0xffffff;
	return true;
}

/* NOLINTNEXTLINE(misc-no-recursion): TAPE_DEPTH_MAX bounds it */
static bool parse_json_value(struct tape_parser *p, unsigned depth)
{
	if (++p->values > TAPE_VALUES_MAX)
		return fail_for_extent(p);
	skip_json_blanks(p);
	if (skip_byte(p, '"'))
		return parse_json_string(p);
	if (skip_byte(p, '{'))
		return parse_json_container(p, TAPE_OBJECT, depth + 1);
	if (skip_byte(p, '['))
		return parse_json_container(p, TAPE_ARRAY, depth + 1);
	if (peek_byte(p) == 'n')
		return parse_json_word(p, TAPE_NULL, "null");
	if (peek_byte(p) == 't' || peek_byte(p) == 'f')
		return parse_json_word(p, TAPE_BOOL, peek_byte(p) == 't' ? "true" : "false");
	return parse_json_number(p);
}

/* --- the tape --- */

const struct tape_item *json_tape_parse(struct json_tape *t, struct bytes text, struct buf *why)
{
	struct tape_parser p = { t, text.data, text.size > 0 ? text.data + text.size : text.data, 0, 0, why };

	skip_json_blanks(&p);
	if (p.at != p.end)
		return parse_json_value(&p, 0) ? tape_item_at(t, 0) : NULL;
	buf_append_text(why, "EOF");
	return NULL;
}

void json_tape_free(struct json_tape *t)
{
	buf_free(&t->items);
	buf_free(&t->unescaped);
}

const struct tape_item *tape_next(const struct tape_item *array, const struct tape_item *element)
{
	const struct tape_item *next;

	if (tape_count(array, TAPE_ARRAY) == 0)
		return NULL;
	next = element != NULL ? element + element->span : array + 1;
	return next < array + array->span ? next : NULL;
}

const struct tape_item *tape_member(const struct tape_item *object, const char *name)
{
	const struct tape_item *last = NULL;
	const size_t size = strlen(name);

	if (tape_count(object, TAPE_OBJECT) == 0)
		return NULL;
	for (const struct tape_item *m = object + 1; m < object + object->span; m += 1 + m[1].span)
		if (m->size == size && text_is(tape_text(m), name))
			last = m + 1;
	return last;
}
