#include "common/text/ini_file.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/os/file.h"
#include "common/text/encoding.h"
#include "common/report/log.h"
#include "common/text/unicode.h"

struct ini_reader {
	const char *path;
	const struct ini_syntax *syntax;
	ini_handler *on_entry;
	void *arg;
	struct bytes rest; /* whole lines, each with its LF */
	unsigned line;
	struct buf section, name, value, literal, comment;
};

/* Returns the position of the first of these characters, or else the size. */
static size_t find_any(struct bytes text, const char *marks)
{
	size_t at = 0;

	while (at < text.size && strchr(marks, text.data[at]) == NULL)
		at++;
	return at;
}

static size_t indentation_of(struct bytes line)
{
	return (size_t)(unicode_trim(line).data - line.data);
}

static struct bytes peek_ini_line(const struct ini_reader *r)
{
	return bytes_of(r->rest.data, find_any(r->rest, "\n"));
}

static struct bytes next_ini_line(struct ini_reader *r)
{
	struct bytes line = peek_ini_line(r);

	r->rest = bytes_from(r->rest, line.size + 1);
	r->line++;
	return line;
}

static bool is_blank_or_comment(struct bytes text)
{
	text = unicode_trim(text);
	return text.size == 0 || text.data[0] == '#' || text.data[0] == ';';
}

static const char *fold_name(struct buf *to, struct bytes name)
{
	name = unicode_trim(name);
	buf_clear(to);
	for (size_t i = 0; i < name.size; i++)
		*buf_extend(to, 1) = name.data[i] == '-' ? '_' : (uint8_t)tolower(name.data[i]);
	return buf_text(to);
}

static bool begins_with_option(struct ini_reader *r, struct bytes text)
{
	struct buf name = { 0 };
	bool known = r->syntax->knows(
	    buf_text(&r->section), fold_name(&name, bytes_of(text.data, find_any(text, "=: \t"))));

	buf_free(&name);
	return known;
}

/* A comment begins after a space: with a semicolon, or with a # that stands alone. "disk #2" may be a path. */
static size_t find_comment(struct bytes text)
{
	bool after_space = false;

	for (size_t at = 0, size; at < text.size; at += size + (size == 0)) {
		uint32_t c;

		size = unicode_read(bytes_from(text, at), &c);
		if (after_space &&
		    (c == ';' || (c == '#' && (at + 1 == text.size || isspace(text.data[at + 1])))))
			return at;
		after_space = size > 0 && unicode_is_space(c);
	}
	return text.size;
}

/* Appends the content, if the text is one quotation and perhaps a comment. Returns the end of the quotation, or 0. */
static size_t parse_quotation(struct bytes text, struct buf *to)
{
	const size_t start = indentation_of(text), before = to->size;

	if (!encoding_begins_with_quote(bytes_from(text, start)))
		return 0;
	for (size_t at = start + 1; at < text.size; at++) {
		if (text.data[at] == text.data[start]) {
			if (is_blank_or_comment(bytes_from(text, ++at)))
				return at;
			if (text.data[at] != text.data[start])
				break;
		}
		buf_append(to, bytes_of(text.data + at, 1));
	}
	to->size = before;
	return 0;
}

/* Appends a value, or a part of one, to r->value. Returns true if it is in quotation marks. */
static bool parse_ini_value(struct ini_reader *r, struct bytes text)
{
	size_t quotation = parse_quotation(text, &r->value),
	       end = quotation > 0 ? quotation : find_comment(text);

	if (quotation == 0)
		buf_append(&r->value, unicode_trim(bytes_of(text.data, end)));
	buf_clear(&r->comment);
	buf_append(&r->comment, unicode_trim(bytes_from(text, end)));
	for (text.size = end; text.size > 0 && isspace(text.data[text.size - 1]);)
		text.size--;
	while (text.size > 0 && isspace(text.data[0]))
		text = bytes_from(text, 1);
	buf_append(&r->literal, text);
	return quotation > 0;
}

/* [::1]:8080 is an address. */
static bool is_section_line(struct bytes text)
{
	return text.data[0] == '[' && find_any(text, "]") <= find_any(text, ":");
}

/* After a comma, a list goes on in lines that are indented further than its name. */
static void parse_wrapped_lines(struct ini_reader *r, size_t indentation)
{
	while (r->rest.size > 0 && r->value.size > 0 && r->value.data[r->value.size - 1] == ',') {
		struct bytes line = peek_ini_line(r), text = unicode_trim(line);

		if (!is_blank_or_comment(line) && (indentation_of(line) <= indentation ||
						      is_section_line(text) || begins_with_option(r, text)))
			return;
		next_ini_line(r);
		if (!is_blank_or_comment(line))
			parse_ini_value(r, line);
	}
}

static bool refuse_syntax(struct buf *why)
{
	buf_append_text(why,
	    "this is neither [section] nor name = value; to wrap a list, end its line with a comma "
	    "and indent the next");
	return false;
}

/* `text` is the end of the line, from the name on. */
static bool parse_ini_entry(struct ini_reader *r, struct bytes line, struct bytes text, struct buf *why)
{
	const size_t mark = find_any(text, "=:"), indentation = indentation_of(line);
	struct ini_entry e = { .section = buf_text(&r->section),
		.line = r->line,
		.beside_section = line.data[indentation] == '[' };

	if (mark == text.size)
		return refuse_syntax(why);
	e.name = fold_name(&r->name, bytes_of(text.data, mark));
	buf_clear(&r->value);
	buf_clear(&r->literal);
	e.quoted = parse_ini_value(r, bytes_from(text, mark + 1));
	parse_wrapped_lines(r, indentation);
	e.last_line = r->line;
	e.value = buf_text(&r->value);
	e.literal = buf_text(&r->literal);
	e.comment = buf_text(&r->comment);
	return r->on_entry(r->arg, &e, why);
}

static bool parse_ini_line(struct ini_reader *r, struct bytes line, struct buf *why)
{
	struct bytes text = bytes_from(line, indentation_of(line));
	size_t end = find_any(text, "]");

	if (is_blank_or_comment(text))
		return true;
	if (text.data[0] != '[')
		return parse_ini_entry(r, line, text, why);
	if (end == text.size)
		return refuse_syntax(why);
	if (!r->syntax->has_sections) {
		buf_printf(
		    why, "this file has no sections, so remove %.*s", (int)end + 1, (const char *)text.data);
		return false;
	}
	fold_name(&r->section, bytes_between(text, 1, end));
	text = bytes_from(text, end + 1);
	text = bytes_from(text, indentation_of(text));
	if (is_blank_or_comment(text))
		return true;
	if (find_any(text, "=[") < text.size || begins_with_option(r, text))
		return parse_ini_entry(r, line, text, why);
	log_warnx("%s:%u: the text after [%s] is ignored; begin a comment with #", r->path, r->line,
	    buf_text(&r->section));
	return true;
}

/* A message that quotes the line would look wrong without this. */
static void mention_hidden(struct bytes line, struct buf *why)
{
	struct buf name = { 0 };

	for (size_t at = 0; at < line.size && name.size == 0; at += find_any(bytes_from(line, at), "\t") + 1)
		unicode_find_hidden(bytes_of(line.data + at, find_any(bytes_from(line, at), "\t")), &name);
	if (name.size > 0 && strstr(buf_text(why), buf_text(&name)) == NULL)
		buf_printf(why, "; the line has %s", buf_text(&name));
	buf_free(&name);
}

static enum err parse_ini_lines(struct ini_reader *r, struct buf *why)
{
	struct buf reason = { 0 };
	bool good = true;

	while (good && r->rest.size > 0) {
		struct bytes line = next_ini_line(r);
		unsigned number = r->line;

		buf_clear(&reason);
		if (!(good = parse_ini_line(r, line, &reason))) {
			mention_hidden(line, &reason);
			buf_printf(why, "%s:%u: %s", r->path, number, buf_text(&reason));
		}
	}
	buf_free(&reason);
	buf_free(&r->section);
	buf_free(&r->name);
	buf_free(&r->value);
	buf_free(&r->literal);
	buf_free(&r->comment);
	return good ? ERR_OK : ERR_BAD_REQUEST;
}

enum err ini_file_parse(const char *path, struct bytes text, const struct ini_syntax *syntax,
    ini_handler *on_entry, void *arg, struct buf *why)
{
	struct ini_reader r = {
		.path = path, .syntax = syntax, .on_entry = on_entry, .arg = arg, .rest = text
	};

	return parse_ini_lines(&r, why);
}

enum err ini_file_read(
    const char *path, const struct ini_syntax *syntax, ini_handler *on_entry, void *arg, struct buf *why)
{
	struct buf raw = { 0 }, text = { 0 }, reason = { 0 };
	const enum file_result result = file_read(path, INI_FILE_BYTES_MAX, 0, &raw, NULL);
	const int error = result == FILE_OK || result == FILE_TOO_LARGE ? 0 : errno;
	enum err e = ERR_BAD_REQUEST;

	if (error != 0) {
		e = err_from_errno(error);
		buf_printf(why, "%s: %s", path, strerror(error));
	} else if (result == FILE_TOO_LARGE) {
		buf_printf(why, "%s: the file is larger than %u MiB", path, INI_FILE_BYTES_MAX >> 20);
	} else if (!encoding_read_lines(buf_bytes(&raw), &text, &reason)) {
		buf_printf(why, "%s: %s", path, buf_text(&reason));
	} else {
		e = ini_file_parse(path, buf_bytes(&text), syntax, on_entry, arg, why);
	}
	buf_free(&raw);
	buf_free(&text);
	buf_free(&reason);
	errno = error;
	return e;
}

char *ini_file_expand(const char *path, const char *value)
{
	const struct bytes variable = bytes_text("$CONF_DIR/");
	char *real = bytes_begins(bytes_text(value), variable) ? realpath(path, NULL) : NULL;
	char *expanded = real == NULL ? xstrdup(value)
				      : xasprintf("%.*s/%s", (int)(strrchr(real, '/') - real), real,
					    value + variable.size);

	free(real);
	return expanded;
}

void ini_file_put_value(struct buf *to, const char *value)
{
	const struct bytes text = bytes_text(value);

	if (strpbrk(value, ";#") == NULL && !encoding_begins_with_quote(text) &&
	    !encoding_begins_with_curly_quote(text) && unicode_trim(text).size == text.size)
		buf_append(to, text);
	else
		ini_file_put_quoted(to, value);
}

void ini_file_put_quoted(struct buf *to, const char *value)
{
	buf_append_text(to, "\"");
	for (; *value != '\0'; value++)
		buf_append(to, *value == '"' ? bytes_text("\"\"") : bytes_of(value, 1));
	buf_append_text(to, "\"");
}
