#ifndef CTL_SETUP_CONF_TEXT_H
#define CTL_SETUP_CONF_TEXT_H

#include "ctl/setup/files.h"

/* Edits options in a configuration file, and keeps its comments and other lines. A failure ends the process. */
struct conf_text {
	struct path path;
	struct buf text; /* UTF-8, with LF after each line */
};

/* A missing file is empty. The caller frees `text`. */
struct conf_text conf_text_read(const char *folder, const char *name);
/* The caller frees the result. */
struct conf *conf_text_parse(const struct conf_text *t);
/* Replaces an option's lines by one with this value, or adds that to its section. NULL removes them. */
void conf_text_set(struct conf_text *t, const char *section, const char *name, const char *value);

/* Does the file from which this was read set the option? */
bool conf_text_has(const struct conf *c, const char *section, const char *name);

#endif
