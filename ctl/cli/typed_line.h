#ifndef CTL_CLI_TYPED_LINE_H
#define CTL_CLI_TYPED_LINE_H

#include "common/buf.h"

/* A command line that a person is still typing. Quotation marks and backslashes count as in sh; nothing is expanded. */
struct typed_line {
	char **words; /* the finished words, and then NULL; owned */
	size_t count;
	struct buf current; /* the last word, which may be empty */
	char quote; /* the quotation mark that is still open; 0: none */
	bool escaping; /* the line ends with a backslash that waits for its character */
};

struct typed_line typed_line_split(const char *text);
void typed_line_free(struct typed_line *line);
/* Appends what must be typed so that the last word goes on with `rest`. False if the open quotation does not allow that. */
bool typed_line_continue(const struct typed_line *line, const char *rest, struct buf *to);

#endif
