#include "ctl/client/doc.h"

#include "ctl/cli/options.h"
#include "ctl/io/output.h"

void doc_show_bytes(const json_t *object, const char *name, char end)
{
	SCOPED_BUF b = { 0 };

	doc_bytes(object, name, &b);
	(option_given(OPT_ZERO) ? output_text : output_escaped)(stdout, buf_bytes(&b));
	putchar(option_given(OPT_ZERO) ? '\0' : end);
}

bool doc_drop_unprintable_type(json_t *record)
{
	const char *rest = doc_text(record, "content_type");

	while (*rest >= ' ' && *rest <= '~')
		rest++;
	return json_object_del(record, *rest != '\0' ? "content_type" : "content_type64") == 0;
}

void doc_print(FILE *to, const json_t *doc)
{
	/* JSON allows the control characters U+0080 to U+009F, and those that reorder text. */
	json_dumpf(doc, to,
	    JSON_COMPACT | JSON_REAL_PRECISION(9) | (output_is_terminal(to) ? JSON_ENSURE_ASCII : 0));
	fputc('\n', to);
}

int doc_report(json_t *doc, const char *format, ...)
{
	char text[8192];
	va_list args;

	if (output_is_closed()) {
		json_decref(doc);
		return EXIT_OK;
	}
	if (option_wants_json()) {
		doc_print(stdout, doc);
	} else {
		va_start(args, format);
		vsnprintf(text, sizeof(text), format, args);
		va_end(args);
		output_escaped(stdout, bytes_text(text));
		putchar('\n');
	}
	json_decref(doc);
	return EXIT_OK;
}
