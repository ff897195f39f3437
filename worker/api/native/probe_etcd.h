#ifndef WORKER_API_NATIVE_PROBE_ETCD_H
#define WORKER_API_NATIVE_PROBE_ETCD_H

#include "worker/api/dialect.h"

/* The probes with [etcd] probes. probe.c parses their requests into the checks that are excluded. */

enum check_bit {
	CHECK_PLACE = 1 << 0,
	CHECK_TRUST = 1 << 1,
	CHECK_AGREEMENT = 1 << 2,
	CHECK_LEADER = 1 << 3,
	CHECK_MEMBER = 1 << 4,
	CHECK_STATE = 1 << 5,
	CHECK_READS = 1 << 6,
	CHECK_ROOM = 1 << 7,
	CHECK_ANSWER = 1 << 8, /* the consensus worker answers */
};

/* Each appends etcd's body, and returns the status. */
int probe_etcd_readyz(const struct answer *a, struct buf *body);
int probe_etcd_health(const struct answer *a, struct buf *body);

#endif
