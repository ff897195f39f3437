#ifndef CTL_SETUP_OLD_DATA_H
#define CTL_SETUP_OLD_DATA_H

#include "ctl/setup/files.h"

/*
 * The data directory that install finds. The package has started a node there, which usually was never used. But the directory may
 * also hold the last copy of somebody's keys, so nothing in it is ever deleted. A failure ends the process.
 */

/* Has a node stored anything there, or belonged to a cluster? In doubt, yes. */
bool old_data_exists(const char *data);
/* Is it that of a standby, or of a restore or recovery that has not ended? */
bool old_data_is_unfinished(const char *data);
/* Was its cluster founded with access control, as those of init are? */
bool old_data_began_protected(const char *data);
/* The node must be stopped for these two. The first gives an unused node the new id, and accepts a missing directory. */
void old_data_rename_node(const char *data, const char *id);
/* Leaves the directory without a node, and returns where its files are now. */
struct path old_data_set_aside(const char *data);

#endif
