#ifndef CTL_CLI_COMMAND_LINE_H
#define CTL_CLI_COMMAND_LINE_H

#include "ctl/command.h"

/* Parses the command line and sets the options. Reorders argv. Ends the process after --help, --version or a mistake. */
struct call command_line_parse(char **argv);

#endif
