#ifndef CTL_COMMAND_H
#define CTL_COMMAND_H

#include "ctl/cli/catalog.h"

/* A parsed command line, without its options (options.h). Borrows from argv. */
struct call {
	const struct command *command;
	char **words; /* the arguments, and then NULL */
	char **program; /* what follows "--", for execvp(3); NULL: nothing */
};

/* A command returns its exit status, or ends the process with quit(). */
#define COMMAND(function, ...) int command_##function(const struct call *call);
#include "ctl/command.def"
#undef COMMAND

#endif
