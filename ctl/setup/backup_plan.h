#ifndef CTL_SETUP_BACKUP_PLAN_H
#define CTL_SETUP_BACKUP_PLAN_H

#include "ctl/setup/kit.h"

/* What init --backup and --credentials put into a kit. Nothing here uses the network. A failure ends the process. */

/* Checks both options, whether or not they are given. It writes nothing. */
void backup_plan_read(void);
/* Makes the key if there is none, and writes the shared options. The nodes' folders need a refresh afterwards. */
void backup_plan_apply(const struct kit *k);
/* Returns the shared target, which the caller frees; it is empty if there is none. */
char *backup_plan_target(const struct kit *k);
/* Prints how to check the backup, or how to get one. */
void backup_plan_print(const struct kit *k);

#endif
