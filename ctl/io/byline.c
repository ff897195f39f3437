#include "ctl/io/byline.h"

#include <ctype.h>

#include "common/text/escape.h"
#include "ctl/cli/options.h"
#include "ctl/io/output.h"

bool byline_is_wanted(void)
{
	return option_given(OPT_LONG) || (output_is_for_person(stdout) && !option_given(OPT_ZERO));
}

static void put_author_name(struct buf *to, const char *issuer, struct bytes name)
{
	escape_text(to, bytes_text(issuer), "");
	if (*issuer != '\0')
		buf_append_text(to, "\\");
	/* The backslash and a name like x5cann must not read as an escape. */
	if (*issuer != '\0' && name.size > 2 && name.data[0] == 'x' && isxdigit(name.data[1]) &&
	    isxdigit(name.data[2])) {
		buf_append_text(to, "\\x78");
		name = bytes_from(name, 1);
	}
	escape_text(to, name, "");
}

/* Without a name the write was anonymous, or the reader may not know. Only history tells those apart, by a null. */
void byline_name_author(const json_t *record, struct buf *to)
{
	const bool is_key = doc_has(record, "modify");
	SCOPED_BUF name = { 0 };

	buf_clear(to);
	if (doc_bytes(record, "by", &name))
		put_author_name(to, doc_text(record, "by_issuer"), buf_bytes(&name));
	else if (doc_is(record, "expired"))
		buf_append_text(to, "(expired)");
	else if (json_is_null(json_object_get(record, "by")) || (is_key && !doc_has(record, "time")))
		buf_append_text(to, "(unknown)");
	else
		buf_append_text(to, "-");
}

const char *byline_time(const json_t *record)
{
	const char *time = doc_text(record, "time");

	return *time != '\0' && time[strspn(time, "0123456789-+:.TZ")] == '\0' ? time : "-";
}

void byline_print_column(struct bytes text, size_t columns)
{
	output_bytes(stdout, text);
	printf("%*s  ", (int)(text.size < columns ? columns - text.size : 0), "");
}

static void print_byline_field(struct bytes text, size_t columns)
{
	if (output_is_for_person(stdout)) {
		byline_print_column(text, columns);
		return;
	}
	output_bytes(stdout, text);
	putchar(option_given(OPT_ZERO) ? '\0' : '\t');
}

void byline_print(const json_t *record)
{
	SCOPED_BUF author = { 0 };

	byline_name_author(record, &author);
	print_byline_field(bytes_text(byline_time(record)), BYLINE_TIME_COLUMNS);
	print_byline_field(buf_bytes(&author), BYLINE_AUTHOR_COLUMNS);
}

const char *byline_chosen_issuer(void)
{
	if (option_given(OPT_BY_ISSUER) && !option_given(OPT_BY))
		quit(EXIT_USAGE, "--by-issuer needs --by, with the name of the person");
	return option_given(OPT_BY_ISSUER) ? option_text(OPT_BY_ISSUER) : "";
}

void byline_hint_at_issuer(void)
{
	if (option_given(OPT_BY) && *byline_chosen_issuer() == '\0')
		remark("--by alone means a principal; for a person, give --by NAME --by-issuer ISSUER");
}
