#ifndef CTL_SETUP_REVIVAL_H
#define CTL_SETUP_REVIVAL_H

#include "ctl/setup/files.h"

/* What install --restore adds: the node begins a new cluster from a backup, which the others then join. A failure ends the process. */

/* Checks the options, and takes the key. Call it before anything is changed. `folder` has the node's new files, and `target` may be empty. */
void revival_prepare(const char *folder, const struct conf *node, const char *target);
/* Restores into the data directory of the installed node, which is stopped. */
void revival_run(const char *data);

#endif
