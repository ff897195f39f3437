#ifndef CTL_CLI_HELP_H
#define CTL_CLI_HELP_H

#include <stdio.h>

#include "ctl/cli/catalog.h"

/* The texts of --help. */

/* Lists the commands of a group such as "lease", or with NULL all of them. */
void help_list(FILE *to, const char *group);
void help_command(const struct command *c);

#endif
