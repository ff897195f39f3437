#include "common/text/shell.h"

#include <string.h>

#include "common/buf.h"
#include "common/mem.h"

#define HARMLESS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+"

char *shell_word(const char *text)
{
	struct buf inside = { 0 };
	char *word;

	if (*text != '\0' && text[strspn(text, HARMLESS)] == '\0')
		return xstrdup(text);
	for (; *text != '\0'; text++)
		buf_append(&inside, *text == '\'' ? bytes_text("'\"'\"'") : bytes_of(text, 1));
	word = xasprintf("'%s'", buf_text(&inside));
	buf_free(&inside);
	return word;
}
