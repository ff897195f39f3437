#ifndef WORKER_CHECK_SURVEY_H
#define WORKER_CHECK_SURVEY_H

#include "worker/check/probe.h"
#include "worker/etcdfile/directory.h"

/*
 * Asks the running etcd, at its peer ports, for what no single member's files can tell: who the members are, and whether they have the
 * same data. It logs the findings, and what it could not check. Each call sets an alarm, so run it in a process of its own.
 *
 * `urls` has one URL for each of the directory's members, or an empty one if that member cannot be called.
 */
void survey_members(struct probe_plan plan, struct etcd_directory *d, const struct bytes *urls);

#endif
