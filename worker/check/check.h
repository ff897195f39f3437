#ifndef WORKER_CHECK_CHECK_H
#define WORKER_CHECK_CHECK_H

#include "common/conf/conf.h"

/*
 * The worker's part of `etcd --holdfast-check` (launcher/check.h). It judges the directory of [etcd] take_over by the code of the
 * takeover, and calls the members that are listed there. etcd may be running, so it takes no lock, writes nothing and opens no
 * listener. Each finding is a log line with its remedy. An error says that the swap would be refused, or would stop the cluster.
 */

/* Returns false if the check was not complete. */
bool check_etcd_member(const struct conf *c);

#endif
