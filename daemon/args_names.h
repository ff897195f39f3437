#ifndef DAEMON_ARGS_NAMES_H
#define DAEMON_ARGS_NAMES_H

#include "daemon/args.h"

/* All names on the command line and in the environment. Only for args*.c. */

#ifndef SYSCONFDIR
#define SYSCONFDIR "/etc"
#endif
/* Before the name of a variable: it gives a default, over which files win. */
#define ARGS_DEFAULT_PREFIX "HOLDFAST_DEFAULT_"
#define ARGS_CONF_PATH SYSCONFDIR "/holdfast"

/* A flag or variable for an option: a row of flag.def. */
struct other_name {
	const char *name, *section, *option, *before, *alone;
};

/* A flag that tells the program what to do. */
struct command {
	const char *letter, *word; /* without dashes; "": none */
	const char *value; /* the name of its value in the help; NULL: it has none */
	enum args_what what;
	const char *doc;
};

/* Replaces each '_' by '-', as the next three functions expect. The caller frees the result. */
char *names_plain(const char *name);
const struct other_name *names_find(const char *name);
const struct conf_option *names_find_option(const char *name);
const struct command *names_find_command(const char *name);
/* The nth environment variable; NULL after the last. */
const struct other_name *names_variable(size_t n);
/* The most similar flag, without dashes; the caller frees it. */
char *names_nearest(const char *name);

#endif
