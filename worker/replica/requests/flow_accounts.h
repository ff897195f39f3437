#ifndef WORKER_REPLICA_REQUESTS_FLOW_ACCOUNTS_H
#define WORKER_REPLICA_REQUESTS_FLOW_ACCOUNTS_H

#include <sys/queue.h>
#include <uthash.h>

#include "common/clock.h"

/* What each client (common/net/flow.h) has in this node, and whether several clients are active (docs/decisions/0068). */
struct flow_account {
	uint64_t flow;
	uint32_t requests; /* in r->pendings */
	uint64_t bytes; /* of their data */
	uint32_t forwarded; /* writes of other nodes that wait here for their turn */
	uint64_t forwarded_bytes;
	uint64_t piped_us; /* the cost of its writes in the pipeline (pipeline.h) */
	uint32_t surcharge_us; /* what its recent writes have cost beyond their size (write_cost.h) */
	uint64_t peak_us; /* roughly the most work that it has had here at once; fades within seconds */
	struct instant active_until;
	size_t references; /* without any, the account is in `idle` */
	TAILQ_ENTRY(flow_account) in_idle;
	UT_hash_handle hh;
};

/* At most this many accounts are kept without a reference. */
#define FLOW_ACCOUNTS_IDLE_MAX 256
/* A client counts as active for this long after a request. */
#define FLOW_ACTIVE_MS 10000

struct flow_accounts {
	struct flow_account *by_flow;
	struct flow_account *recent; /* spares a lone client the hash table; may be NULL */
	TAILQ_HEAD(, flow_account) idle; /* the one that was used longest ago is first */
	size_t idle_count;
	uint64_t latest; /* the flow of the latest request, */
	struct instant latest_until; /* which is active until then */
	struct instant others_until; /* another flow is active until then */
	struct instant compare_at; /* when the next two are found again */
	uint64_t lightest_us; /* the lowest `peak_us` of an active client */
	bool is_uneven; /* another one has a multiple of that */
};

void flow_accounts_init(struct flow_accounts *all);
void flow_accounts_fini(struct flow_accounts *all);

/* Finds or makes an account, which is valid until flow_account_unref(). */
struct flow_account *flow_account_ref(struct flow_accounts *all, uint64_t flow);
void flow_account_unref(struct flow_accounts *all, struct flow_account *a);

/* Call it for each read and write that arrives, when the account includes it. The node's own work counts as no client. */
void flow_accounts_note(struct flow_accounts *all, struct flow_account *a, struct instant now);
/* Are at least two clients active? */
bool flow_accounts_compete(const struct flow_accounts *all, struct instant now);
/* Does one of them also bring several times as much work at once as another? If not, the order of arrival is fair enough. */
bool flow_accounts_are_uneven(const struct flow_accounts *all, struct instant now);

#endif
