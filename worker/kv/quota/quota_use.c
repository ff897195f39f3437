#include "worker/kv/quota/quota_use.h"

#include <sys/param.h>

#include "common/soft_assert.h"
#include "worker/kv/quota/quotas.h"

#define ALARM_FREE_PART 10 /* the alarm needs a state quota of which at most a tenth is free */

/* --- rows --- */

void quota_write_alarm(struct run *r, const struct alarm_record *alarm)
{
	const struct alarm_record *old = quotas_alarm(r->kv->quotas);

	buf_clear(&r->kv->scratch);
	if (old != NULL)
		alarm_record_put(&r->kv->scratch, old);
	changes_begin_known(
	    r->changes, TABLE_SETTINGS, bytes_text(QUOTA_ROW_ALARM), buf_bytes(&r->kv->scratch));
	if (alarm != NULL)
		alarm_record_put(&r->changes->bytes, alarm);
	changes_end(r->changes);
}

static bool exceeds_limit(uint64_t used, uint64_t growth, uint64_t limit)
{
	return used > limit || growth > limit - used;
}

void quota_write(struct run *r, struct bytes row_key, const struct quota_record *record)
{
	const struct alarm_record *alarm = quotas_alarm(r->kv->quotas);

	buf_clear(&r->kv->scratch);
	if (record != NULL)
		quota_record_put(&r->kv->scratch, record);
	run_write(r, TABLE_SETTINGS, row_key, buf_bytes(&r->kv->scratch));
	if (alarm == NULL || alarm->wanted == KV_UNLIMITED ||
	    !bytes_equal(row_key, bytes_text(QUOTA_ROW_STATE)))
		return;
	if (record == NULL || !exceeds_limit(record->used_bytes, alarm->wanted, record->max_bytes))
		quota_write_alarm(r, NULL);
}

/* --- the net effect of an entry --- */

struct quota_tally {
	struct run *run;
	struct quota *touched; /* a list by `next_touched` */
	int64_t bytes; /* the growth of all keys */
};

static int64_t bytes_of_key(struct run *r, struct bytes key, struct bytes row)
{
	struct record record;

	return row.size > 0 && run_ok(r, record_get(row, &record)) ? (int64_t)record_usage(key, &record) : 0;
}

static void add_growth(struct quota_growth *sum, struct quota_growth more)
{
	sum->bytes += more.bytes;
	sum->keys += more.keys;
}

static void tally_change(struct run *r, struct quota_tally *tally, const struct kv_change *change)
{
	const struct quota_growth growth = {
		.bytes = bytes_of_key(r, change->key, change->new_record) -
			 bytes_of_key(r, change->key, change->old_record),
		.keys = (change->new_record.size > 0) - (change->old_record.size > 0),
	};

	tally->bytes += growth.bytes;
	for (struct quota *quota = quota_around(r->kv->quotas, change->key); quota != NULL;
	    quota = quota->outer) {
		soft_assert(quota->is_touched || (quota->growth.bytes == 0 && quota->growth.keys == 0));
		add_growth(&quota->growth, growth);
		/* Counting will find a later key as it is then. */
		if (quota->record.uncounted.size == 0 ||
		    bytes_compare(change->key, quota->record.uncounted) < 0)
			add_growth(&quota->counted, growth);
		if (quota->is_touched)
			continue;
		quota->is_touched = true;
		quota->next_touched = tally->touched;
		tally->touched = quota;
	}
}

static enum err on_tallied_change(void *arg, const struct kv_change *change)
{
	struct quota_tally *tally = arg;

	if (change->table == TABLE_KEYS)
		tally_change(tally->run, tally, change);
	return ERR_OK;
}

/* --- the verdict --- */

/* An incomplete use is too low, so it refuses no write that would fit. The cause is 0 if the growth fits. */
static struct kv_quota_refusal judge_growth(const struct quota *quota)
{
	const struct quota_record *record = &quota->record;
	const uint64_t bytes = (uint64_t)quota->growth.bytes;
	const uint64_t keys = (uint64_t)quota->growth.keys;

	if (quota->growth.bytes > 0 && exceeds_limit(record->used_bytes, bytes, record->max_bytes))
		return (struct kv_quota_refusal){ record->number == 0 ? QUOTA_STATE : QUOTA_BYTES,
			quota->prefix, 1, record->max_bytes, record->used_bytes, bytes };
	if (quota->growth.keys > 0 && exceeds_limit(record->used_keys, keys, record->max_keys))
		return (struct kv_quota_refusal){ QUOTA_KEYS, quota->prefix, 1, record->max_keys,
			record->used_keys, keys };
	return (struct kv_quota_refusal){ 0 };
}

/* The longest prefix tells the client most. The state quota comes last, so that a tenant who is over its own raises no alarm. */
static bool names_better(const struct kv_quota_refusal *one, const struct kv_quota_refusal *other)
{
	if (one->cause == 0 || other->cause == 0)
		return one->cause != 0;
	if (one->cause == QUOTA_STATE || other->cause == QUOTA_STATE)
		return other->cause == QUOTA_STATE;
	if (one->prefix.size != other->prefix.size)
		return one->prefix.size > other->prefix.size;
	return bytes_compare(one->prefix, other->prefix) < 0;
}

static struct kv_quota_refusal judge_tally(const struct run *r, const struct quota_tally *tally)
{
	struct kv_quota_refusal verdict = { 0 };

	for (const struct quota *quota = tally->touched; quota != NULL; quota = quota->next_touched) {
		const struct kv_quota_refusal refusal = judge_growth(quota);

		if (names_better(&refusal, &verdict))
			verdict = refusal;
	}
	if (verdict.cause == 0 && tally->bytes > 0 && r->kv->meta.quotas.alarm)
		verdict.cause = QUOTA_ALARM;
	return verdict;
}

static void write_new_use(struct run *r, const struct quota *quota)
{
	struct quota_record next = quota->record;

	next.used_bytes += (uint64_t)quota->counted.bytes;
	next.used_keys += (uint64_t)quota->counted.keys;
	if (quota->counted.bytes != 0 || quota->counted.keys != 0)
		quota_write(r, quota->row_key, &next);
}

void quota_follow(struct run *r)
{
	const struct kv_quota_facts *facts = &r->kv->meta.quotas;
	struct quota_tally tally = { .run = r };

	if ((facts->count == 0 && !facts->alarm) || r->changes == NULL || r->error != ERR_OK || r->failed)
		return;
	run_ok(r, changes_walk(r->changes, r->kv->table, on_tallied_change, &tally));
	r->over_quota = judge_tally(r, &tally);
	if (r->over_quota.cause != 0)
		run_ok(r, ERR_QUOTA);
	for (struct quota *quota = tally.touched; quota != NULL; quota = quota->next_touched) {
		if (r->error == ERR_OK)
			write_new_use(r, quota);
		quota->growth = quota->counted = (struct quota_growth){ 0 };
		quota->is_touched = false;
	}
}

/* --- the refusal --- */

bool quota_is_shown(struct kv *kv, const struct permit *permit, struct bytes prefix)
{
	const struct bytes no_end = { NULL, 0 };

	return permit_reads_all(permit, REALM_KEYS, range_of(SCOPE_PREFIX, prefix, no_end, &kv->range_end));
}

/* The alarm stops all clients. So one large write must neither raise it in a store that has room, nor keep it on there. */
static void raise_alarm_if_full(struct run *r, const struct kv_quota_refusal *why)
{
	const uint64_t ample_room = (why->limit / ALARM_FREE_PART) + 1;

	if (why->growth <= why->limit && exceeds_limit(why->used, ample_room, why->limit))
		quota_write_alarm(r, &(struct alarm_record){ .wanted = MIN(why->growth, ample_room) });
}

void quota_refuse(struct run *r)
{
	struct kv_quota_refusal why = r->over_quota;
	struct buf encoded = { 0 };
	struct buf step = { 0 };

	if (why.cause == QUOTA_STATE && !r->kv->meta.quotas.alarm)
		raise_alarm_if_full(r, &why);
	if (!quota_is_shown(r->kv, &r->permit, why.prefix))
		why = (struct kv_quota_refusal){ .cause = why.cause, .prefix = why.prefix };
	kv_quota_refusal_put(&encoded, &why);
	kv_step_result_put(&step, &(struct kv_step_result){ .records = buf_bytes(&encoded) });
	kv_result_put(r->out,
	    &(struct kv_result){ .error = ERR_QUOTA, .revision = r->revision, .steps = buf_bytes(&step) });
	buf_free(&encoded);
	buf_free(&step);
}

/* --- for the metrics --- */

struct kv_quota kv_quota_at(const struct kv *kv, size_t position)
{
	const struct quota *quota = quota_at(kv->quotas, position);

	return quota_to_message(quota->prefix, &quota->record);
}

struct kv_quota_alarm kv_describe_alarm(const struct kv *kv)
{
	const struct alarm_record *record = quotas_alarm(kv->quotas);
	const struct quota *state = quota_of_state(kv->quotas);
	struct kv_quota_alarm alarm = { .by_admin = record->wanted == KV_UNLIMITED };

	if (!alarm.by_admin && state != NULL)
		alarm.bytes_to_free = state->record.used_bytes + record->wanted - state->record.max_bytes;
	return alarm;
}

bool kv_prefix_is_public(struct kv *kv, struct bytes prefix)
{
	struct permit anonymous;

	return permit_for(kv->principals, (struct kv_caller){ 0 }, &kv->needs, &anonymous) == ERR_OK &&
	       quota_is_shown(kv, &anonymous, prefix);
}
