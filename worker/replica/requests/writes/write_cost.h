#ifndef WORKER_REPLICA_REQUESTS_WRITES_WRITE_COST_H
#define WORKER_REPLICA_REQUESTS_WRITES_WRITE_COST_H

#include "common/mem.h"
#include "worker/kv/txn/allowance.h"
#include "worker/replica/requests/flow_accounts.h"

/*
 * The work that a write causes, in microseconds of one node's processor. Only the ratios matter.
 *
 * Bytes and steps give the cost of a put. But a short delete or transaction may go through many keys, which shows only when it is
 * applied. Its client is charged for that afterwards, and its next writes of such a kind are expected to cost more, too.
 */
struct write_cost {
	uint32_t plain_us; /* by bytes, steps and allowance; not 0 */
	bool is_open; /* it may turn out to be higher */
	struct allowance_estimate estimate; /* of its txn; kept for the proposal */
};

#define WRITE_COST_ENTRY_US 20
#define WRITE_COST_STEP_US 5
#define WRITE_COST_BYTES_PER_US 256

/* The cost of `count` puts that have these bytes together. */
static inline uint64_t write_cost_of_sizes(uint64_t count, uint64_t bytes)
{
	return count * (WRITE_COST_ENTRY_US + WRITE_COST_STEP_US) + bytes / WRITE_COST_BYTES_PER_US;
}

/* `command` is a well-formed kv_command. */
struct write_cost write_cost_of(struct bytes command);
uint32_t write_cost_expected(struct write_cost cost, const struct flow_account *a);
/* The cost of a write that was applied in the time `took`. */
uint32_t write_cost_final(struct write_cost cost, struct span took);
/* Adjusts the client's surcharge to such a final cost. */
void write_cost_learn(struct write_cost cost, uint32_t final_us, struct flow_account *a);

#endif
