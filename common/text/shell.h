#ifndef COMMON_TEXT_SHELL_H
#define COMMON_TEXT_SHELL_H

/* Returns `text` as one word for a shell, in quotes if it needs them. The caller frees it. */
char *shell_word(const char *text);

#endif
