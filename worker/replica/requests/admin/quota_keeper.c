#include "worker/replica/requests/admin/quota_keeper.h"

#include <inttypes.h>

#include "common/report/log.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/writes/own_entry.h"
#include "worker/replica/state/state.h"

#define RETRY_MS 100 /* after a proposal that was refused */
#define GAUGES_MS 1000 /* the least time between two updates of the metrics */

struct quota_keeper {
	struct raft_pos proposed; /* the last entry */
	uint64_t allowance; /* that the next entry needs; 0: the leader's estimate will do */
	struct instant propose_at, gauges_at; /* not before these times */
	struct kv_quota_facts logged;
	uint64_t gauged_index; /* the applied index of the metrics; 0: they show no quota */
};

void quota_keeper_init(struct replica *r)
{
	r->quota_keeper = xcalloc(1, sizeof(*r->quota_keeper));
	if (r->o.quota_count_keys == 0)
		r->o.quota_count_keys = KV_QUOTA_COUNT_KEYS_MAX;
}

/* --- on the leader --- */

void quota_keeper_note_cost(struct replica *r, uint64_t index, uint64_t cost)
{
	if (index == r->quota_keeper->proposed.index)
		r->quota_keeper->allowance = attempt_allowance(r, cost);
}

static bool is_quota_entry_due(const struct replica *r)
{
	const struct kv_meta *meta = &r->meta;

	if (meta->quotas.counting == 0 && meta->quotas.state_bytes == r->o.state_quota)
		return false;
	return own_entry_is_possible(r, r->quota_keeper->proposed, FEATURE_LEVEL_QUOTAS);
}

static void propose_quota_entry(struct replica *r)
{
	struct quota_keeper *keeper = r->quota_keeper;
	const struct kv_step step = { .kind = STEP_COUNT_QUOTAS,
		.flags = KV_EXTENDED,
		.number = r->o.state_quota,
		.limit = r->o.quota_count_keys };

	if (!own_entry_propose(r, &step, keeper->allowance, &keeper->proposed))
		keeper->propose_at = instant_add(r->now, span_ms(RETRY_MS));
	keeper->allowance = 0;
}

/* --- on every node --- */

static void log_quota_changes(struct replica *r)
{
	const struct kv_quota_facts *now = &r->meta.quotas;
	struct kv_quota_facts *logged = &r->quota_keeper->logged;

	if (now->state_bytes != logged->state_bytes)
		log_info("the cluster now uses the leader's [state] quota bytes=%" PRIu64, now->state_bytes);
	if (now->alarm && !logged->alarm)
		log_warnx("the NOSPACE alarm is raised, so writes that add bytes are rejected; see "
			  "holdfastctl quota list");
	if (!now->alarm && logged->alarm)
		log_info("the NOSPACE alarm is cleared");
	*logged = *now;
}

static bool are_gauges_stale(const struct replica *r)
{
	return r->quota_keeper->gauged_index != (r->meta.quotas.count > 0 ? r->meta.applied_index : 0);
}

void quota_keeper_turn(struct replica *r)
{
	struct quota_keeper *keeper = r->quota_keeper;

	log_quota_changes(r);
	metric_set(r->metrics->quota_alarm, r->meta.quotas.alarm);
	if (is_quota_entry_due(r) && instant_passed(keeper->propose_at, r->now))
		propose_quota_entry(r);
	if (are_gauges_stale(r) && instant_passed(keeper->gauges_at, r->now)) {
		keeper->gauged_index = r->meta.quotas.count > 0 ? r->meta.applied_index : 0;
		keeper->gauges_at = instant_add(r->now, span_ms(GAUGES_MS));
		quota_gauges_submit(r);
	}
}

struct instant quota_keeper_deadline(const struct replica *r)
{
	return instant_least(is_quota_entry_due(r) ? r->quota_keeper->propose_at : INSTANT_NEVER,
	    are_gauges_stale(r) ? r->quota_keeper->gauges_at : INSTANT_NEVER);
}
