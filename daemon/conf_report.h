#ifndef DAEMON_CONF_REPORT_H
#define DAEMON_CONF_REPORT_H

#include "common/conf/conf.h"

/* Replaces *to by a status_config, for GET /v1/config. `refused` says why the last reload failed, or is "". `wanted` is the
 * configuration that only a restart can bring, or NULL. The report names files, and never has their content. Pure. */
void conf_report(const struct conf *running, const struct conf *wanted, const char *refused, struct buf *to);
/* Gives one option of a report another value, which has changed without a reload. */
void conf_report_amend(struct buf *report, const char *section, const char *name, const char *value);

#endif
