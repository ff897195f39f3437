#include "ctl/catalog.h"

#include <string.h>

_Static_assert(OPTIONS <= 64, "a command has one bit for each option");

const struct option_row option_rows[OPTIONS] = {
#define OPTION(NAME, name, letter, kind, ...) { name, letter, KIND_##kind, __VA_ARGS__ },
#include "ctl/option.def"
#undef OPTION
};

#define O(NAME) (UINT64_C(1) << OPT_##NAME)
const struct command commands[] = {
#define COMMAND(function, ...) { __VA_ARGS__ },
#include "ctl/command.def"
#undef COMMAND
	{ 0 }
};

bool catalog_next_option(const struct command *c, const struct option_row **o)
{
	uint64_t set = c != NULL ? c->options : 2 * O(HELP) - 1;

	for (*o = *o == NULL ? option_rows : *o + 1; *o < option_rows + OPTIONS; ++*o)
		if (set >> (*o - option_rows) & 1)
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
