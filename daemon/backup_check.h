#ifndef DAEMON_BACKUP_CHECK_H
#define DAEMON_BACKUP_CHECK_H

#include "common/conf/conf.h"

/* Checks the options of the continuous backup, but not their files. Errors are as in conf.h, and quote no value. */
enum err backup_check_options(const struct conf *c, struct buf *why);
/* Checks the content of one of the files of [backup]. The credentials are checked only if `url` is one of S3, but then even if no
 * file is named. On failure it appends a sentence to *reason. */
bool backup_check_file(const struct conf *c, const struct conf_file *f, const char *url, struct buf *reason);
/* Logs what is doubtful in a file that has passed that check. */
void backup_check_warn(const struct conf *c, const struct conf_file *f, const char *url);
/* Both of these, for both files. Errors are as in conf.h. */
enum err backup_check_files(const struct conf *c, const char *url, struct buf *why);
/* Of `target` and `follow`, one that is a URL of S3, if any is. */
const char *backup_check_url(const struct conf *c);

#endif
