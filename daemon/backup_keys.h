#ifndef DAEMON_BACKUP_KEYS_H
#define DAEMON_BACKUP_KEYS_H

#include "common/conf/conf.h"

/*
 * The files of [backup] in a node that runs: its credentials for S3, and its identities. An agent may write them, which may need the
 * store itself. So a file that cannot be used stops neither a start nor a reload. It has a `problem` (conf.h) until it is mended.
 */

/* Reads them into the configuration, after its other files, and logs their problems. For a reload, `running` is the configuration
 * in use, else NULL. If a file has gone bad, its earlier content stays. */
void backup_keys_read(struct conf *c, const struct conf *running);
/* Is a file named, of which the node has no content to work with? */
bool backup_keys_are_awaited(const struct conf *c);

/* Reads them again. If they have changed, and are as at the last poll, it logs that, puts them into `running` and returns true. The
 * caller then tells the workers. *seen is what it keeps between polls: NULL at first, and in the end for conf_free(). */
bool backup_keys_poll(struct conf **seen, struct conf *running);

#endif
