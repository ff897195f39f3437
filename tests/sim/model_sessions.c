#include "tests/sim/model_trial.h"

static enum kv_verdict verdict_on_acquire(const struct trial *t, const struct kv_step *s, uint64_t holder)
{
	const struct model_point now = { .items = t->items, .item_count = t->item_count };
	const struct model_item *delay = model_item(&now, ITEM_KEY_DELAY, 0, s->key);
	const struct model_item *lease = model_live_lease(&now, s->lease);

	if (delay != NULL && delay->until_ms >= t->point.time_ms)
		return VERDICT_DELAYED;
	if (lease == NULL || !lease->session)
		return VERDICT_NO_SESSION;
	return holder != 0 && holder != s->lease ? VERDICT_HELD : VERDICT_PASSED;
}

static enum kv_verdict verdict_on(const struct trial *t, const struct kv_step *s, const struct kv_record *r)
{
	bool there = r->version > 0;

	if (s->kind == STEP_DELETE_IF)
		return there && r->modify != s->number ? VERDICT_STALE : VERDICT_PASSED;
	if (s->kind == STEP_CHECK && !there)
		return s->options == KV_IF_ABSENT ? VERDICT_PASSED : VERDICT_ABSENT;
	switch (s->options) {
	case KV_IF_ABSENT:
		return VERDICT_EXISTS;
	case KV_IF_MODIFY:
		return r->modify != s->number ? VERDICT_STALE : VERDICT_PASSED;
	case KV_IF_HOLDER:
		return r->lease != s->number ? VERDICT_NOT_HOLDER : VERDICT_PASSED;
	case KV_RELEASE:
		if (s->lease == 0)
			return VERDICT_NO_SESSION;
		return r->lease != s->lease ? VERDICT_NOT_HOLDER : VERDICT_PASSED;
	case KV_ACQUIRE:
		return verdict_on_acquire(t, s, r->lease);
	default:
		return VERDICT_PASSED;
	}
}

static void try_set(struct trial *t, const struct kv_step *s, struct kv_record old)
{
	const struct model_point now = { .items = t->items, .item_count = t->item_count };
	struct kv_record r = old;

	r.value = s->value;
	r.flags = s->key_flags;
	if (s->options == KV_RELEASE)
		r.lease = 0;
	else if (s->options != KV_ACQUIRE)
		r.lock_index = 0;
	else if (r.lease == 0)
		r.lock_index++;
	if (s->options == KV_ACQUIRE)
		r.lease = s->lease;
	if (old.version > 0 && model_same_record(&old, &r) && model_item(&now, ITEM_TTL, 0, s->key) == NULL)
		return;
	r.content_type.size = 0;
	trial_put(t, r);
	trial_set_lifetime(t, &(struct kv_step){ 0 }, s->key);
}

void trial_conditional_step(
    struct trial *t, const struct kv_step *s, struct kv_step_result *said, struct buf *records)
{
	struct kv_record r = trial_get(t, s->key);
	bool passed = (said->count = verdict_on(t, s, &r)) == VERDICT_PASSED;
	bool keys_only = (s->flags & KV_KEYS_ONLY) != 0;

	t->failed |= !passed;
	if (passed && s->kind == STEP_SET)
		try_set(t, s, r);
	if (passed && s->kind == STEP_DELETE_IF && r.version > 0) {
		trial_delete(t, s->key);
		trial_set_lifetime(t, s, s->key);
	}
	r = trial_get(t, s->key);
	if (keys_only)
		r.value.size = 0;
	if (r.version > 0 && (s->kind == STEP_CHECK || (passed && keys_only)))
		kv_record_put(records, &r);
}
