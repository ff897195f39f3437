#ifndef TESTS_SIM_TENANTS_H
#define TESTS_SIM_TENANTS_H

#include "common/ipc/ipc.h"
#include "common/random.h"
#include "tests/sim/lock_laws.h"

/*
 * Clients that use leases, times to live and locks, one request at a time each. They renew at the last moment, pause beyond
 * it, and go on as if they still had their lock. They cancel waits, and send them again to other nodes.
 *
 * Some open sessions and compete for keys. Meanwhile leaders stall with a renewal in hand, and clocks drift by up to 4 %, stand still,
 * and jump ahead. Fences must hold whatever the clocks do.
 */

#define TENANT_CLIENT 5000 /* the first */
#define TENANTS_MAX 6

struct tenant {
	/* what it believes */
	uint64_t lease; /* 0: it has none */
	bool own; /* the lease was made for the lock */
	bool session; /* the lease is one */
	size_t lock;
	uint64_t token; /* 0: it holds no lock */
	unsigned hoarded; /* keys that it has attached to make its lease large */
	bool hurried; /* its lease is about to end */
	bool overslept; /* it has paused for longer than its lease lasts */
	uint64_t given_up; /* the lease that it has just ended, and is about to renew by mistake; 0: none */
	uint64_t renewed_term; /* of the node that has acknowledged its last timely renewal */
	uint64_t timers_term; /* in which the one before that was acknowledged too */

	/* its request */
	struct kv_step step; /* the last one; only its numbers are valid */
	struct blob *operation; /* NULL: it has none */
	unsigned tries;
	struct node *node; /* NULL: it is not under way */
	uint64_t id; /* also of its timer */
	struct sending sent;
	int64_t left_ms; /* of the lease, at that time */
	struct instant arrived; /* by the node's clock; INSTANT_NEVER: not yet */
};

struct tenants {
	struct random dice;
	struct tenant list[TENANTS_MAX];
	uint64_t ids;
	unsigned hoards; /* large leases so far */
};

void tenants_start(struct universe *u);
void tenants_fini(struct universe *u);
/* Is it one of their client numbers? */
bool tenants_use(uint32_t client);
void tenants_on_answer(struct universe *u, uint32_t client, const struct ipc_answer *a);
void tenants_on_crash(struct universe *u, const struct node *n);
/* They stop at the healing. Has all of theirs ended, except long leases? */
bool tenants_are_gone(struct universe *u);
/* Sends the tenant's request to a node that runs. */
void tenant_send(struct universe *u, struct tenant *t, struct node *n);

/* ---- tenant_ops.c ---- */

bool tenants_one_in(struct universe *u, uint64_t n);
/* Static memory. */
struct bytes tenant_lock_name(size_t lock);
/* Gives the tenant a request of this one step, or a random request. */
void tenant_set(struct tenant *t, struct kv_step step);
void tenant_draw(struct universe *u, struct tenant *t);
/* Is it busy making its lease large? */
bool tenant_hoards(const struct tenant *t);

#endif
