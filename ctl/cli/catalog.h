#ifndef CTL_CLI_CATALOG_H
#define CTL_CLI_CATALOG_H

#include "common/buf.h"

/* The rows of ctl/cli/option.def and command.def. */

enum option_id {
#define OPTION(NAME, ...) OPT_##NAME,
#include "ctl/cli/option.def"
#undef OPTION
	OPTIONS
};

enum option_kind { KIND_SWITCH, KIND_TEXT, KIND_PATH, KIND_NUMBER, KIND_TIME, KIND_CHOICE };

struct option_row {
	const char *name;
	char letter; /* 0: none */
	enum option_kind kind;
	const char *value, *preset, *meaning;
};

struct command {
	const char *name, *arguments;
	size_t least, most;
	const char *summary, *details;
};

extern const struct option_row option_rows[OPTIONS];
extern const struct command commands[]; /* ends with a row without a name */

/* The command that the words begin with, also under another name. Moves *words behind that name. NULL if there is none. */
const struct command *catalog_find_command(char ***words);
/* The option of a word like "-e", "--endpoints" or "--endpoints=LIST". OPTIONS if there is none. */
enum option_id catalog_find_option(const char *word);
/* Is it one of the options of this command's own? */
bool catalog_takes(const struct command *c, enum option_id id);
/* Is its first argument the directory of init, or a folder of that? */
bool catalog_works_on_folder(const struct command *c);
/* Iterates over the options of `c`, or with NULL over the common ones. Begin with *o = NULL. */
bool catalog_next_option(const struct command *c, const struct option_row **o);
/* Returns the help of an option that catalog_next_option() has found for this command. */
const char *catalog_meaning(const struct command *c, const struct option_row *o);
/* Appends "-e, --endpoints LIST". */
void catalog_put_option(const struct command *c, const struct option_row *o, struct buf *to);
/* For "lease grant" in the group "lease", returns "grant". NULL if the command is not in the group. */
const char *catalog_subcommand(const struct command *c, const char *group);

#endif
