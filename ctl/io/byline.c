#include "ctl/io/byline.h"

#include "ctl/cli/options.h"
#include "ctl/io/output.h"

bool byline_is_wanted(void)
{
	return option_given(OPT_LONG) || (output_is_terminal(stdout) && !option_given(OPT_ZERO));
}

/* Without a name the write was anonymous, or the reader may not know. Only history tells those apart, by a null. */
void byline_name_author(const json_t *record, struct buf *to)
{
	const bool is_key = doc_has(record, "modify");

	if (doc_bytes(record, "by", to))
		return;
	buf_clear(to);
	if (doc_is(record, "expired"))
		buf_append_text(to, "(expired)");
	else if (json_is_null(json_object_get(record, "by")) || (is_key && !doc_has(record, "time")))
		buf_append_text(to, "(unknown)");
	else
		buf_append_text(to, "-");
}

void byline_print_column(struct bytes text, size_t columns)
{
	output_escaped(stdout, text);
	printf("%*s  ", (int)(text.size < columns ? columns - text.size : 0), "");
}

static void print_byline_field(struct bytes text, size_t columns)
{
	if (output_is_terminal(stdout)) {
		byline_print_column(text, columns);
		return;
	}
	output_escaped(stdout, text);
	putchar(option_given(OPT_ZERO) ? '\0' : '\t');
}

void byline_print(const json_t *record)
{
	struct buf author = { 0 };

	byline_name_author(record, &author);
	print_byline_field(
	    bytes_text(doc_has(record, "time") ? doc_text(record, "time") : "-"), BYLINE_TIME_COLUMNS);
	print_byline_field(buf_bytes(&author), BYLINE_AUTHOR_COLUMNS);
	buf_free(&author);
}
