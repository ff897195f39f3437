#ifndef LAUNCHER_COMMAND_LINE_H
#define LAUNCHER_COMMAND_LINE_H

#include "launcher/settings.h"

/* Reads flags, variables and the YAML file by etcd's rules. Ends the process after --help and --version, with status 2 for a flag
 * that cannot be parsed, and with 1 for any other mistake. */
void command_line_read(struct settings *s, char **argv, char **environment);

#endif
