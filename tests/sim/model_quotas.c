#include <assert.h>
#include <sys/param.h>

#include "tests/sim/model_trial.h"

#define MODEL_QUOTAS_MAX 16

/* ---- counting ---- */

uint64_t model_bytes_of(const struct kv_record *r)
{
	return r->version == 0 || model_is_lock(r->key) ? 0
							: r->key.size + r->content_type.size + r->value.size;
}

/* Returns the next key of the prefix from *position on, and moves that past it. The version is 0 if there is none. */
static struct kv_record next_model_key(
    const struct model *m, uint64_t revision, struct bytes prefix, size_t *position)
{
	while (*position < m->key_count && bytes_begins(m->keys[*position].name, prefix)) {
		const struct kv_record record = model_get(m, m->keys[(*position)++].name, revision);

		if (record.version != 0 && !model_is_lock(record.key))
			return record;
	}
	return (struct kv_record){ 0 };
}

struct kv_quota model_quota_at(const struct model *m, const struct model_quota *quota, uint64_t revision)
{
	struct kv_quota counted = quota->limits;
	size_t position = model_seek(m, counted.prefix);

	counted.counting = quota->uncounted.size > 0;
	for (;;) {
		const struct kv_record record = next_model_key(m, revision, counted.prefix, &position);

		if (record.version == 0 ||
		    (counted.counting && bytes_compare(record.key, quota->uncounted) >= 0))
			return counted;
		counted.used_bytes += model_bytes_of(&record);
		counted.used_keys++;
	}
}

static void count_further(const struct trial *t, struct model_quota *quota, uint32_t keys)
{
	const struct bytes prefix = quota->limits.prefix;
	size_t position = model_seek(t->model, quota->uncounted.size > 0 ? quota->uncounted : prefix);

	for (uint32_t i = 0; i <= keys; i++)
		quota->uncounted = next_model_key(t->model, t->before, prefix, &position).key;
}

/* ---- steps ---- */

/* The state quota comes first. */
static int compare_model_quotas(const struct model_quota *one, const struct model_quota *other)
{
	if (one->limits.number == 0 || other->limits.number == 0)
		return (one->limits.number != 0) - (other->limits.number != 0);
	return bytes_compare(one->limits.prefix, other->limits.prefix);
}

static const struct model_quota *find_model_quota(const struct trial *t, const struct model_quota *like)
{
	for (size_t i = 0; i < t->point.quota_count; i++)
		if (compare_model_quotas(&t->point.quotas[i], like) == 0)
			return &t->point.quotas[i];
	return NULL;
}

static void replace_model_quota(struct trial *t, const struct model_quota *quota, bool removes)
{
	struct model_quota list[MODEL_QUOTAS_MAX];
	size_t count = 0;

	assert(t->point.quota_count < MODEL_QUOTAS_MAX);
	for (size_t i = 0; i < t->point.quota_count; i++)
		if (compare_model_quotas(&t->point.quotas[i], quota) < 0)
			list[count++] = t->point.quotas[i];
	if (!removes)
		list[count++] = *quota;
	for (size_t i = 0; i < t->point.quota_count; i++)
		if (compare_model_quotas(&t->point.quotas[i], quota) > 0)
			list[count++] = t->point.quotas[i];
	t->point.quotas = count == 0 ? NULL : model_keep(t->model, bytes_of(list, count * sizeof(list[0])));
	t->point.quota_count = count;
}

/* Returns true if the quota is new. */
static bool set_model_quota(struct trial *t, struct model_quota *quota, uint32_t keys)
{
	const struct model_quota *old = find_model_quota(t, quota);

	if (old == NULL) {
		count_further(t, quota, keys);
	} else {
		quota->limits.number = old->limits.number;
		quota->uncounted = old->uncounted;
	}
	replace_model_quota(t, quota, false);
	return old == NULL;
}

static void count_model_quotas(struct trial *t, const struct kv_step *step)
{
	struct model_quota quota = { .limits = { .max_bytes = step->number, .max_keys = KV_UNLIMITED } };
	const struct model_quota *state = find_model_quota(t, &quota);

	if (step->number != (state == NULL ? 0 : state->limits.max_bytes)) {
		set_model_quota(t, &quota, step->limit);
		replace_model_quota(t, &quota, step->number == 0);
		return;
	}
	for (size_t i = 0; i < t->point.quota_count; i++) {
		quota = t->point.quotas[i];
		if (quota.uncounted.size == 0)
			continue;
		count_further(t, &quota, step->limit);
		replace_model_quota(t, &quota, false);
		return;
	}
}

void trial_quota_step(
    struct trial *t, const struct kv_step *step, struct kv_step_result *result, struct buf *records)
{
	struct reader reader = reader_of(step->value);
	struct model_quota quota = { 0 };
	struct kv_quota counted;

	kv_quota_get(&reader, &quota.limits);
	quota.limits.prefix = step->key;
	quota.limits.number = t->point.index;
	if (step->kind == STEP_COUNT_QUOTAS) {
		count_model_quotas(t, step);
	} else if (step->kind == STEP_SET_ALARM) {
		result->was_raised = t->point.alarm != 0;
		t->point.alarm = step->limit == 1 ? KV_UNLIMITED : 0;
	} else if (step->kind == STEP_SET_QUOTA) {
		result->created = set_model_quota(t, &quota, step->limit);
		counted = model_quota_at(t->model, &quota, t->before);
		kv_quota_put(records, &counted);
	} else if (find_model_quota(t, &quota) == NULL) {
		trial_refuse(t, ERR_NO_QUOTA, 0);
	} else {
		result->count = 1;
		replace_model_quota(t, &quota, true);
	}
}

/* ---- the verdict ---- */

static struct kv_quota_refusal judge_model_quota(const struct trial *t, const struct model_quota *quota)
{
	const struct model_quota whole = { .limits = quota->limits };
	const struct kv_quota known = model_quota_at(t->model, quota, t->before);
	const struct kv_quota before = model_quota_at(t->model, &whole, t->before);
	const struct kv_quota after = model_quota_at(t->model, &whole, t->point.revision);
	const uint64_t bytes = after.used_bytes - before.used_bytes;
	const uint64_t keys = after.used_keys - before.used_keys;

	if (after.used_bytes > before.used_bytes && known.used_bytes + bytes > known.max_bytes)
		return (struct kv_quota_refusal){ QUOTA_BYTES, known.prefix, 1, known.max_bytes,
			known.used_bytes, bytes };
	if (after.used_keys > before.used_keys && known.used_keys + keys > known.max_keys)
		return (struct kv_quota_refusal){ QUOTA_KEYS, known.prefix, 1, known.max_keys,
			known.used_keys, keys };
	return (struct kv_quota_refusal){ 0 };
}

/* The model's sum spares each write a recount of all keys. */
static uint64_t use_of_state_quota(
    const struct trial *t, const struct model_quota *state, const struct model_point *p)
{
	return state->uncounted.size == 0 ? p->key_bytes
					  : model_quota_at(t->model, state, p->revision).used_bytes;
}

/* `state` may be NULL. Raises the alarm if the write does not fit into a store that is nine tenths full. */
static struct kv_quota_refusal judge_model_state(struct trial *t, const struct model_quota *state)
{
	const struct model_point *before = model_last(t->model);
	const uint64_t growth = t->point.key_bytes - before->key_bytes;
	uint64_t used, limit;

	if (t->point.key_bytes <= before->key_bytes)
		return (struct kv_quota_refusal){ 0 };
	used = state != NULL ? use_of_state_quota(t, state, before) : 0;
	limit = state != NULL ? state->limits.max_bytes : KV_UNLIMITED;
	if (used + growth <= limit)
		return (struct kv_quota_refusal){ .cause = t->point.alarm != 0 ? QUOTA_ALARM : 0 };
	if (t->point.alarm == 0 && growth <= limit && used + limit / 10 >= limit)
		t->point.alarm = MIN(growth, limit / 10 + 1);
	return (struct kv_quota_refusal){ QUOTA_STATE, { NULL, 0 }, 1, limit, used, growth };
}

static void end_model_alarm_if_due(struct trial *t, const struct model_quota *state)
{
	if (t->point.alarm == 0 || t->point.alarm == KV_UNLIMITED)
		return;
	if (state == NULL ||
	    use_of_state_quota(t, state, &t->point) + t->point.alarm <= state->limits.max_bytes)
		t->point.alarm = 0;
}

static void refuse_by_model_quota(struct trial *t, struct kv_quota_refusal why)
{
	struct buf encoded = { 0 };
	struct buf step = { 0 };

	if (t->viewer != NULL && !model_grants(t->viewer, RIGHT_READ, why.prefix))
		why = (struct kv_quota_refusal){ .cause = why.cause, .prefix = why.prefix };
	kv_quota_refusal_put(&encoded, &why);
	kv_step_result_put(&step, &(struct kv_step_result){ .records = buf_bytes(&encoded) });
	trial_refuse(t, ERR_QUOTA, 0);
	t->refusal.steps = bytes_of(model_keep(t->model, buf_bytes(&step)), step.size);
	buf_free(&encoded);
	buf_free(&step);
}

void trial_judge_quotas(struct trial *t)
{
	const struct model_quota *state = find_model_quota(t, &(struct model_quota){ 0 });
	struct kv_quota_refusal why = { 0 };

	if (t->refusal.error != ERR_OK || t->failed)
		return;
	for (size_t i = state != NULL; i < t->point.quota_count; i++) {
		const struct kv_quota_refusal refusal = judge_model_quota(t, &t->point.quotas[i]);

		if (refusal.cause != 0 && (why.cause == 0 || refusal.prefix.size > why.prefix.size))
			why = refusal;
	}
	if (why.cause == 0)
		why = judge_model_state(t, state);
	if (why.cause == 0)
		end_model_alarm_if_due(t, state);
	else
		refuse_by_model_quota(t, why);
}
