#include <sys/param.h>

#include "tests/sim/universe.h"
#include "worker/kv/txn/txn_walk.h"
#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

bool strike_long_entry(struct universe *u)
{
	struct node *n = nemesis_victim(u);

	if (!node_up(n))
		return false;
	n->state_held_until = instant_add(u->now, dice_span(&u->nemesis.dice, span_ms(1000), span_ms(5000)));
	return true;
}

bool renewal_laws_is_leader_held(struct universe *u)
{
	return node_leading(u) != NULL && node_leading(u)->state_held_until.ns > u->now.ns;
}

static enum err stop_at_hazard(void *arg, const struct txn_part *part)
{
	uint8_t kind = part->step != NULL ? part->step->kind : 0;

	(void)arg;
	return kind == STEP_REVOKE || kind == STEP_LOCK || kind == STEP_UNLOCK || kind == STEP_WITHDRAW ||
		       kind == STEP_PUT_PRINCIPAL || kind == STEP_DELETE_PRINCIPAL ||
		       kind == STEP_SET_ACCESS || kind == STEP_PUT_SETTINGS || kind == STEP_ADD_RIGHTS ||
		       kind == STEP_REMOVE_RIGHTS || kind == STEP_PUT_ISSUER || kind == STEP_DELETE_ISSUER ||
		       kind == STEP_REVOKE_LOGINS
		   ? ERR_EXISTS
		   : ERR_OK;
}

void renewal_laws_on_proposal(struct universe *u, uint64_t index, struct bytes command)
{
	struct reader reader = reader_of(command);
	struct kv_command c;

	if (kv_command_get(&reader, &c) && txn_walk(c.txn, stop_at_hazard, NULL) == ERR_EXISTS)
		u->renewals.hazard = MAX(u->renewals.hazard, index);
}

/* Two earlier acknowledgements in the same term show that the leader has its timers. The first may have come before its survey. */
static bool must_bypass(struct universe *u, const struct tenant *t)
{
	const struct model_item *lease = model_live_lease(model_last(&u->model), t->step.lease);

	return lease != NULL && !lease->waits && lease->ttl_ms < KV_LONG_LEASE_MS &&
	       MAX(lease->written, u->renewals.hazard) <= t->sent.applied && t->sent.timely_term != 0 &&
	       t->sent.timely_term == t->timers_term && t->timers_term == replica_view(t->node->replica).term;
}

void renewal_laws_check(struct universe *u)
{
	for (uint32_t i = 0; i < TENANTS_MAX; i++) {
		const struct tenant *t = &u->tenants.list[i];
		const struct pending *p = NULL;

		if (t->node == NULL || t->step.kind != STEP_RENEW || !must_bypass(u, t))
			continue;
		p = pending_find_client(t->node->replica->pendings, TENANT_CLIENT + i, t->id);
		lease_law(u, t->step.lease,
		    p == NULL || (p->stage != STAGE_QUEUED && p->stage != STAGE_READING),
		    "bypass: a renewal waits for the state lane");
	}
}
