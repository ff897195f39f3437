#include "ctl/cli/catalog.h"

#include <string.h>

const struct option_row option_rows[OPTIONS] = {
#define OPTION(NAME, name, letter, kind, ...) { name, letter, KIND_##kind, __VA_ARGS__ },
#include "ctl/cli/option.def"
#undef OPTION
};

const struct command commands[] = {
#define COMMAND(function, name, arguments, least, most, options, ...)                                        \
	{ name, arguments, least, most, __VA_ARGS__ },
#include "ctl/command.def"
#undef COMMAND
	{ 0 }
};

static const struct {
	const char *word, *command;
} aliases[] = { { "locks", "locks list" }, { "unlock", "locks release" } };

const struct command *catalog_find_command(char ***words)
{
	const char *first = (*words)[0], *second = first != NULL ? (*words)[1] : NULL, *name = first;
	const struct command *found = NULL;

	if (first == NULL)
		return NULL;
	for (size_t i = 0; i < countof(aliases); i++)
		if (strcmp(first, aliases[i].word) == 0)
			name = aliases[i].command;
	for (const struct command *c = commands; c->name != NULL; c++) {
		const char *sub = catalog_subcommand(c, first);

		if (sub != NULL && second != NULL && strcmp(sub, second) == 0) {
			*words += 2;
			return c;
		}
		if (strcmp(c->name, name) == 0)
			found = c;
	}
	*words += found != NULL;
	return found;
}

enum option_id catalog_find_option(const char *word)
{
	struct bytes name = bytes_of(word + 2, strcspn(word + 2, "="));
	enum option_id id = 0;

	while (id < OPTIONS && (word[1] == '-' ? !bytes_equal(name, bytes_text(option_rows[id].name))
					       : word[1] != option_rows[id].letter || name.size > 0))
		id++;
	return id;
}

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

bool catalog_works_on_folder(const struct command *c)
{
	return bytes_begins(bytes_text(c->arguments), bytes_text("DIR")) ||
	       strcmp(c->arguments, "FOLDER") == 0;
}

bool catalog_next_option(const struct command *c, const struct option_row **o)
{
	for (*o = *o == NULL ? option_rows : *o + 1; *o < option_rows + OPTIONS; ++*o)
		if (c != NULL ? catalog_takes(c, (enum option_id)(*o - option_rows))
			      : *o <= option_rows + OPT_HELP)
			return true;
	return false;
}

const char *catalog_meaning(const struct command *c, const struct option_row *o)
{
	if (o == &option_rows[OPT_LIMIT] && strcmp(c->name, "du") == 0)
		return "Show only the N largest folders of each folder, and N keys";
	if (o == &option_rows[OPT_USER] && strcmp(c->name, "login") == 0)
		return "Log in with the password of this user";
	if (o == &option_rows[OPT_PASSWORD_FILE] && strcmp(c->name, "login") == 0)
		return "Read the password from this file's first line";
	return o->meaning;
}

void catalog_put_option(const struct command *c, const struct option_row *o, struct buf *to)
{
	const char *value = o == &option_rows[OPT_USER] && strcmp(c->name, "login") == 0 ? "NAME" : o->value;

	if (o->letter != 0)
		buf_printf(to, "-%c, ", o->letter);
	buf_printf(to, "--%s%s", o->name, o->value != NULL ? " " : "");
	for (const char *at = value; at != NULL && *at != '\0'; at++)
		buf_printf(to, "%c", *at == ' ' ? '|' : *at);
}

const char *catalog_subcommand(const struct command *c, const char *group)
{
	size_t size = strlen(group);

	return strncmp(c->name, group, size) == 0 && c->name[size] == ' ' ? c->name + size + 1 : NULL;
}
