#include "worker/replica/requests/writes/write_cost.h"

#include <sys/param.h>

/* No write counts for more, or its client would wait for seconds to pay off one stall of the disk. */
#define COST_MAX_US 100000
/* The latest write has this share in the surcharge. */
#define SURCHARGE_PART 4

struct write_cost write_cost_of(struct bytes command)
{
	struct reader reader = reader_of(command);
	struct allowance_estimate estimate;
	struct kv_command c;
	struct kv_txn txn = { 0 };
	uint64_t us;

	kv_command_get(&reader, &c);
	reader = reader_of(c.txn);
	kv_txn_get(&reader, &txn);
	estimate = allowance_estimate(c.txn);
	/* A command has an allowance here if an earlier attempt has measured how much it writes. */
	us = WRITE_COST_ENTRY_US + estimate.steps * WRITE_COST_STEP_US +
	     MAX(c.txn.size, c.allowance) / WRITE_COST_BYTES_PER_US;
	return (struct write_cost){ .plain_us = (uint32_t)MIN(us, COST_MAX_US),
		.is_open = estimate.steps > 1 || !estimate.adds || txn.guards.size > 0,
		.estimate = estimate };
}

uint32_t write_cost_expected(struct write_cost cost, const struct flow_account *a)
{
	return cost.is_open ? MIN(cost.plain_us + a->surcharge_us, COST_MAX_US) : cost.plain_us;
}

/* A put that takes long has met a busy processor or disk, which is not its client's doing. */
uint32_t write_cost_final(struct write_cost cost, struct span took)
{
	return cost.is_open ? MAX((uint32_t)MIN(took.ns / 1000, COST_MAX_US), cost.plain_us) : cost.plain_us;
}

void write_cost_learn(struct write_cost cost, uint32_t final_us, struct flow_account *a)
{
	if (cost.is_open)
		a->surcharge_us =
		    (a->surcharge_us * (SURCHARGE_PART - 1) + final_us - cost.plain_us) / SURCHARGE_PART;
}
