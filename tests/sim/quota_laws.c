#include "tests/sim/quota_laws.h"

#include <inttypes.h>

#include "worker/kv/quota/quota_use.h"

#define RECOUNT_EVERY 32 /* entries; a wrong use stays wrong */

bool quota_laws_may_refuse(const struct universe *u)
{
	return u->deeds.cases[CASE_QUOTA_STATE] + u->deeds.cases[CASE_ALARM_REFUSED] > 0;
}

struct kv_step quota_draw_step(struct random *dice, struct bytes prefix, struct buf *value)
{
	const uint64_t kind = random_below(dice, 4);
	struct kv_quota limits = { .max_bytes = KV_UNLIMITED, .max_keys = KV_UNLIMITED };

	if (kind == 0)
		return (struct kv_step){ .kind = STEP_DELETE_QUOTA, .key = prefix };
	if (kind != 1)
		limits.max_bytes = random_below(dice, 24);
	if (kind != 2)
		limits.max_keys = random_below(dice, 5);
	kv_quota_put(value, &limits);
	return (
	    struct kv_step){ .kind = STEP_SET_QUOTA, .key = prefix, .value = buf_bytes(value), .limit = 1 };
}

/* Returns 0 if no quota has refused the entry. */
static uint8_t cause_of_refusal(const struct model_point *point)
{
	struct reader reader = reader_of(blob_bytes(point->result));
	struct kv_quota_refusal why;
	struct kv_step_result step;
	struct kv_result result;

	if (!kv_result_get(&reader, &result) || result.error != ERR_QUOTA)
		return 0;
	reader = reader_of(result.steps);
	kv_step_result_get(&reader, &step);
	reader = reader_of(step.records);
	kv_quota_refusal_get(&reader, &why);
	return why.cause;
}

static void count_quota_cases(struct universe *u, const struct model_point *point)
{
	const uint8_t cause = cause_of_refusal(point);
	const bool was_on = point[-1].alarm != 0;
	uint64_t *cases = u->deeds.cases;

	cases[CASE_QUOTA_REFUSED] += cause == QUOTA_BYTES || cause == QUOTA_KEYS;
	cases[CASE_QUOTA_STATE] += cause == QUOTA_STATE;
	cases[CASE_ALARM_REFUSED] += cause == QUOTA_ALARM;
	cases[point->alarm == KV_UNLIMITED ? CASE_ALARM_BY_ADMIN : CASE_ALARM_RAISED] +=
	    !was_on && point->alarm != 0;
	cases[CASE_ALARM_FREED] += was_on && point->alarm == 0 && point->key_bytes < point[-1].key_bytes;
	for (size_t i = 0; i < point->quota_count; i++)
		cases[CASE_QUOTA_COUNTING] +=
		    point->quotas[i].uncounted.size > 0 && point->changes > point[-1].changes;
}

void quota_laws_on_entry(struct universe *u, const struct node *n, const struct kv *kv, bool is_first)
{
	const struct model_point *point = model_at_index(&u->model, kv_meta(kv)->applied_index);
	struct buf kept = { 0 };
	struct buf recounted = { 0 };
	bool same;

	if (is_first)
		count_quota_cases(u, point);
	if (kv_meta(kv)->quotas.alarm != (point->alarm != 0))
		universe_fail(
		    u, "n%d has another alarm at %" PRIu64 " than the model", n->number + 1, point->index);
	if (point->index % RECOUNT_EVERY != 0)
		return;
	for (size_t i = 0; i < kv_meta(kv)->quotas.count; i++) {
		const struct kv_quota quota = kv_quota_at(kv, i);

		kv_quota_put(&kept, &quota);
	}
	for (size_t i = 0; i < point->quota_count; i++) {
		const struct kv_quota quota = model_quota_at(&u->model, &point->quotas[i], point->revision);

		kv_quota_put(&recounted, &quota);
	}
	same = bytes_equal(buf_bytes(&kept), buf_bytes(&recounted));
	buf_free(&kept);
	buf_free(&recounted);
	if (!same)
		universe_fail(
		    u, "n%d has other quotas at %" PRIu64 " than a recount", n->number + 1, point->index);
}
