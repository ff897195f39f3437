#include "ctl/cli/typed_line.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define SPECIAL_IN_DOUBLE_QUOTES "\"\\$`"

static void finish_typed_word(struct typed_line *line)
{
	line->words = xreallocarray(line->words, line->count + 2, sizeof(*line->words));
	line->words[line->count++] = xstrdup(buf_text(&line->current));
	line->words[line->count] = NULL;
	buf_clear(&line->current);
}

struct typed_line typed_line_split(const char *text)
{
	struct typed_line line = { .words = xcalloc(1, sizeof(*line.words)) };
	bool within = false;

	for (const char *at = text; *at != '\0'; at++) {
		const bool blank = !line.escaping && line.quote == 0 && isspace((unsigned char)*at);

		if (blank) {
			if (within)
				finish_typed_word(&line);
		} else if (line.escaping) {
			if (line.quote != 0 && strchr(SPECIAL_IN_DOUBLE_QUOTES, *at) == NULL)
				buf_append_text(&line.current, "\\");
			buf_append(&line.current, bytes_of(at, 1));
			line.escaping = false;
		} else if (*at == '\\' && line.quote != '\'') {
			line.escaping = true;
		} else if (*at == line.quote) {
			line.quote = 0;
		} else if (line.quote == 0 && (*at == '\'' || *at == '"')) {
			line.quote = *at;
		} else {
			buf_append(&line.current, bytes_of(at, 1));
		}
		within = !blank;
	}
	return line;
}

void typed_line_free(struct typed_line *line)
{
	for (size_t i = 0; i < line->count; i++)
		free(line->words[i]);
	free(line->words);
	buf_free(&line->current);
}

bool typed_line_continue(const struct typed_line *line, const char *rest, struct buf *to)
{
	if (line->escaping && (line->quote != 0 || *rest == '\0'))
		return false;
	if (line->quote != 0) {
		buf_append_text(to, rest);
		return strpbrk(rest, line->quote == '"' ? SPECIAL_IN_DOUBLE_QUOTES "!" : "'") == NULL;
	}
	for (const char *at = rest; *at != '\0'; at++) {
		const unsigned char c = (unsigned char)*at;

		if (isascii(c) && !isalnum(c) && strchr("/._-+,%", c) == NULL &&
		    !(line->escaping && at == rest))
			buf_append_text(to, "\\");
		buf_append(to, bytes_of(at, 1));
	}
	return true;
}
