#ifndef DAEMON_BACKUP_CHECK_H
#define DAEMON_BACKUP_CHECK_H

#include "common/conf/conf.h"

/* Checks the options of the continuous backup, whose files have been read. Errors are as in conf.h, and quote no value. */
enum err backup_check_options(const struct conf *c, struct buf *why);

#endif
