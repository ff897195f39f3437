#ifndef DAEMON_VOLUME_FIT_H
#define DAEMON_VOLUME_FIT_H

#include "common/conf/conf.h"
#include "daemon/user.h"

/* Fits a configuration to the filesystem of its data directory (common/conf/volume.h). */

/* Looks at the directory, which need not exist. A volume of unknown size counts as large. */
struct volume volume_measure(const char *data);
/* Sets c->volume, and each option that follows from it and was not given. */
void volume_fit(struct conf *c, struct volume v);
/* Lets the locked directory remember c->volume. A failure is only logged: the next start then keeps the large window and budget. */
void volume_note(const struct conf *c, const struct user *u);

#endif
