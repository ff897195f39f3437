#ifndef LAUNCHER_RUNNING_ETCD_H
#define LAUNCHER_RUNNING_ETCD_H

#include "launcher/settings.h"

/* Reads the command line and the environment with which a process was started, and changes into its working directory. Ends this
 * process if it cannot. Both lists end with NULL. */
void running_etcd_read(const char *pid, struct arguments *command_line, struct arguments *environment);

#endif
