#include "ctl/catalog.h"

#include <string.h>

const struct option_row option_rows[OPTIONS] = {
#define OPTION(NAME, name, letter, kind, ...) { name, letter, KIND_##kind, __VA_ARGS__ },
#include "ctl/option.def"
#undef OPTION
};

const struct command commands[] = {
#define COMMAND(function, name, arguments, least, most, options, ...)                                        \
	{ name, arguments, least, most, __VA_ARGS__ },
#include "ctl/command.def"
#undef COMMAND
	{ 0 }
};

bool catalog_takes(const struct command *c, enum option_id id)
{
	const bool takes[] = {
#define O(NAME) (id == OPT_##NAME)
#define COMMAND(function, name, arguments, least, most, options, ...) options,
#include "ctl/command.def"
#undef COMMAND
#undef O
	};

	return takes[c - commands];
}

bool catalog_next_option(const struct command *c, const struct option_row **o)
{
	for (*o = *o == NULL ? option_rows : *o + 1; *o < option_rows + OPTIONS; ++*o)
		if (c != NULL ? catalog_takes(c, (enum option_id)(*o - option_rows))
			      : *o <= option_rows + OPT_HELP)
			return true;
	return false;
}

void catalog_put_option(const struct option_row *o, struct buf *to)
{
	if (o->letter != 0)
		buf_printf(to, "-%c, ", o->letter);
	buf_printf(to, "--%s%s", o->name, o->value != NULL ? " " : "");
	for (const char *at = o->value; at != NULL && *at != '\0'; at++)
		buf_printf(to, "%c", *at == ' ' ? '|' : *at);
}

const char *catalog_subcommand(const struct command *c, const char *group)
{
	size_t size = strlen(group);

	return strncmp(c->name, group, size) == 0 && c->name[size] == ' ' ? c->name + size + 1 : NULL;
}
