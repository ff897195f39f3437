#ifndef WORKER_REPLICA_REQUESTS_WRITES_PIPELINE_H
#define WORKER_REPLICA_REQUESTS_WRITES_PIPELINE_H

#include "worker/replica/requests/flow_accounts.h"

/*
 * A write is in the *pipeline* from when this node forwards or proposes it until this node has applied it. Nothing overtakes there,
 * so a new write waits for all that is ahead. This file finds how much work keeps the pipeline busy without making it slow.
 *
 * One write at a time is a *probe*, whose passage is timed. The *base* is the time through a nearly empty pipeline. The limit
 * shrinks while probes take much longer than that, and grows while they don't, as the window of TCP Vegas does. So it is small
 * where processors are the bottleneck, and large where writes mostly wait for a slow disk or a distant node.
 *
 * Costs are estimates of processor time (write_cost.h).
 */
#define PIPELINE_LIMIT_MIN_US 2000

struct pipeline {
	uint64_t limit_us, used_us;
	size_t flows; /* that have writes in it */
	struct span base; /* 0: not known yet */
	uint64_t probes; /* that have got through */
	struct {
		enum { PROBE_NONE, PROBE_INSIDE, PROBE_THROUGH } state;
		struct instant entered;
		uint64_t peak_us; /* the highest `used_us` since then */
	} probe;
};

/* The stay of one write in the pipeline. Zeroed memory is outside. */
struct passage {
	struct flow_account *account; /* must stay valid until it leaves */
	uint32_t cost_us; /* not 0 */
	bool is_probe;
};

void pipeline_init(struct pipeline *p);

/* The last write that enters may exceed the limit. Two of any size fit, so that one is sent while the other is synced. */
bool pipeline_has_room(const struct pipeline *p, uint32_t plain_us);
/* Would the client have no more than an equal share of the limit with this write? Then it need not wait for room. */
bool pipeline_is_within_share(const struct pipeline *p, const struct flow_account *a, uint32_t cost_us);

struct passage pipeline_enter(
    struct pipeline *p, struct flow_account *a, uint32_t cost_us, struct instant now);
/* Does nothing for a passage that is outside. Only a write that `was_applied` tells how long the way is. */
void pipeline_leave(struct pipeline *p, struct passage *passage, bool was_applied);
/* Call it in each turn, after writes have left. */
void pipeline_adjust(struct pipeline *p, struct instant now);

#endif
