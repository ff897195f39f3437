#ifndef WORKER_STANDBY_MEMBER_PROBE_H
#define WORKER_STANDBY_MEMBER_PROBE_H

#include "worker/standby/standby.h"

/*
 * Serves probe() of struct standby_env. It calls all members at once, and blocks for three seconds at most. Each response of a node names its
 * cluster, also one that refuses the caller. So the probe sends no credentials, and it needs to trust no certificate.
 */
enum standby_finding member_probe_run(uint64_t cluster, struct bytes members, struct buf *who);

#endif
