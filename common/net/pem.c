#define _GNU_SOURCE /* memmem */
#include "common/net/pem.h"

#include "common/text/encoding.h"
#include "common/text/unicode.h"

#define DASHES "-----"
#define PEM_LINE_BYTES 64

struct pem_reader {
	struct buf *to;
	unsigned line, begun; /* the line of the open block's BEGIN; 0: no block is open */
	bool disabled; /* the last BEGIN was commented out */
	size_t column;
};

static const uint8_t *find_in_line(struct bytes text, const char *word)
{
	return text.size == 0 ? NULL : memmem(text.data, text.size, word, strlen(word));
}

/* Returns the text from its first visible character on. JSON and YAML spell a line break \n. */
static struct bytes skip_pem_filler(struct bytes text)
{
	for (;;) {
		size_t size = 0;

		text = unicode_trim(text);
		if (bytes_begins(text, bytes_text("\\n")) || bytes_begins(text, bytes_text("\\r")))
			size = 2;
		else if (encoding_closing_quote(text) != NULL)
			size = strlen(encoding_closing_quote(text));
		if (size == 0)
			return text;
		text = bytes_of(text.data + size, text.size - size);
	}
}

static void end_pem_line(struct pem_reader *r)
{
	if (r->column > 0)
		buf_append_text(r->to, "\n");
	r->column = 0;
}

/* Copies a boundary that begins with `start` from the front of *text. False if there is none. */
static bool copy_pem_boundary(struct pem_reader *r, struct bytes *text, const char *start)
{
	const size_t dashes = strlen(DASHES);
	const uint8_t *end;
	size_t size;

	if (!bytes_begins(*text, bytes_text(start)) ||
	    (end = find_in_line(bytes_of(text->data + dashes, text->size - dashes), DASHES)) == NULL)
		return false;
	size = (size_t)(end - text->data) + dashes;
	end_pem_line(r);
	buf_append(r->to, bytes_of(text->data, size));
	buf_append_text(r->to, "\n");
	*text = bytes_of(text->data + size, text->size - size);
	return true;
}

/* Copies base64 up to the next dash or the end of the line. */
static void copy_pem_base64(struct pem_reader *r, struct bytes *text)
{
	for (size_t size; text->size > 0 && text->data[0] != '-';
	     *text = bytes_of(text->data + size, text->size - size)) {
		uint32_t c;

		size = unicode_read(*text, &c);
		if (size > 0 && (unicode_is_space(c) || unicode_is_invisible(c)))
			continue;
		size = 1;
		if (c == '\\' && text->size > 1 && (text->data[1] == 'n' || text->data[1] == 'r')) {
			size = 2;
			continue;
		}
		buf_append(r->to, bytes_of(text->data, 1));
		if (++r->column == PEM_LINE_BYTES)
			end_pem_line(r);
	}
}

static bool check_between_blocks(struct pem_reader *r, struct bytes text, struct buf *why)
{
	const bool begins =
	    find_in_line(text, "BEGIN CERTIFICATE") != NULL || find_in_line(text, "--BEGIN ") != NULL;

	if (text.data[0] == '#' || text.data[0] == ';' || bytes_begins(text, bytes_text("//"))) {
		r->disabled |= begins;
		return true;
	}
	if (!begins && (r->disabled || !bytes_begins(text, bytes_text(DASHES "END "))))
		return true;
	buf_printf(why,
	    begins ? "line %u must begin with " DASHES "BEGIN, with five plain dashes at both ends"
		   : "line %u ends a block that has no " DASHES "BEGIN line",
	    r->line);
	return false;
}

static bool parse_pem_line(struct pem_reader *r, struct bytes text, struct buf *why)
{
	while ((text = skip_pem_filler(text)).size > 0) {
		if (r->begun == 0) {
			if (!copy_pem_boundary(r, &text, DASHES "BEGIN "))
				return check_between_blocks(r, text, why);
			r->begun = r->line;
			r->disabled = false;
		} else if (copy_pem_boundary(r, &text, DASHES "END ")) {
			r->begun = 0;
		} else if (bytes_begins(text, bytes_text("Proc-Type:"))) {
			buf_printf(why, "line %u says that the key needs a passphrase", r->line);
			return false;
		} else if (text.data[0] == '-') {
			buf_printf(why, "line %u has a stray dash in the block that begins in line %u",
			    r->line, r->begun);
			return false;
		} else {
			copy_pem_base64(r, &text);
		}
	}
	return true;
}

bool pem_read(struct bytes raw, struct buf *to, struct buf *why)
{
	struct pem_reader r = { .to = to };
	struct buf text = { 0 };
	bool good;

	/* Some libraries write the NUL of their string. */
	if (raw.size > 3 && memcmp(raw.data + raw.size - 3, "-\n", 3) == 0)
		raw.size--;
	/* Growing would leave copies of a key in freed memory. */
	buf_reserve(&text, 2 * raw.size + 2);
	buf_reserve(to, 2 * raw.size + 2);
	good = encoding_read_lines(raw, &text, why);
	for (size_t at = 0, size; good && at < text.size; at += size + 1) {
		size =
		    (size_t)((const uint8_t *)memchr(text.data + at, '\n', text.size - at) - text.data) - at;
		r.line++;
		good = parse_pem_line(&r, bytes_of(text.data + at, size), why);
	}
	if (good && r.begun != 0) {
		buf_printf(why, "line %u begins a block that has no " DASHES "END line", r.begun);
		good = false;
	}
	explicit_bzero(text.data, text.size);
	buf_free(&text);
	return good;
}
