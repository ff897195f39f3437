#ifndef WORKER_CONSENSUS_JOINING_MEMBERSHIP_REPORT_H
#define WORKER_CONSENSUS_JOINING_MEMBERSHIP_REPORT_H

#include "worker/replica/replica.h"
#include "worker/worker.h"

/* With [etcd] process, tells the supervisor when the node has its place in a cluster, and when it was removed. Begin with zeros. */
struct membership_report {
	bool established, removed; /* what it was told */
	uint64_t led_term; /* the last one of which the log says in etcd's words that this node leads */
};

void membership_report_turn(struct membership_report *told, struct worker *w, const struct replica *r);
void membership_report_send(struct worker *w, enum membership_state state, const char *text);

#endif
