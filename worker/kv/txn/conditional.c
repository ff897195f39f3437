#include "worker/kv/txn/conditional.h"

#include "worker/kv/lease/leases.h"
#include "worker/kv/lease/sessions.h"

bool conditional_is_valid(const struct kv_step *s)
{
	if (s->kind != STEP_SET && s->kind != STEP_CHECK)
		return true;
	return (s->options & (s->options - 1)) == 0 &&
	       (s->number == 0 || (s->options & (KV_IF_MODIFY | KV_IF_HOLDER)) != 0) &&
	       (s->lease == 0 || (s->options & (KV_ACQUIRE | KV_RELEASE)) != 0);
}

/* Records the verdict in the result. Returns true if the step goes on. */
static bool pass_verdict(struct run *r, enum kv_verdict verdict, struct kv_step_result *result)
{
	result->verdict = verdict;
	r->failed |= verdict != VERDICT_PASSED;
	return verdict == VERDICT_PASSED && r->error == ERR_OK;
}

static void append_checked_key(struct run *r, struct bytes key, bool key_only)
{
	struct bytes row;

	if (run_read(r, TABLE_KEYS, key, &row))
		run_ok(r, run_tell(r, key, row, key_only));
}

/* --- SET --- */

static enum kv_verdict verdict_on_acquire(struct run *r, const struct kv_step *s, uint64_t holder)
{
	struct lease_record lease;

	if (session_is_key_delayed(r, s->key))
		return VERDICT_DELAYED;
	if (!session_is_alive(r, s->lease, &lease))
		return VERDICT_NO_SESSION;
	lease_require_to_attach(r, s);
	return holder == 0 || holder == s->lease ? VERDICT_PASSED : VERDICT_HELD;
}

/* Whoever may write the key may delete it, and so may also release it. */
static enum kv_verdict verdict_on_set(struct run *r, const struct kv_step *s, const struct record *old)
{
	switch (s->options) {
	case KV_IF_MODIFY:
		return old->modify == s->number ? VERDICT_PASSED : VERDICT_STALE;
	case KV_ACQUIRE:
		return verdict_on_acquire(r, s, old->lease);
	case KV_RELEASE:
		if (s->lease == 0)
			return VERDICT_NO_SESSION;
		return old->lease == s->lease ? VERDICT_PASSED : VERDICT_NOT_HOLDER;
	default:
		return VERDICT_PASSED;
	}
}

static struct record record_after_set(const struct run *r, const struct kv_step *s, const struct record *old)
{
	struct record next = { .create = old->version == 0 ? r->revision : old->create,
		.version = old->version,
		.lease = old->lease,
		.flags = s->key_flags,
		.value = s->value };

	if (s->options == KV_ACQUIRE) {
		next.lease = s->lease;
		next.lock_index = old->lock_index + (old->lease == 0);
	} else if (s->options == KV_RELEASE) {
		next.lease = 0;
		next.lock_index = old->lock_index;
	}
	return next;
}

static bool may_read_key(const struct run *r, struct bytes key)
{
	return r->permit.limited == NULL ||
	       reach_has_key(r->permit.limited->reach, REALM_KEYS, RIGHT_READ, key);
}

/* A caller who may only write always makes a new version, because the revision would confirm a guess of the value. */
static bool is_unchanged(struct run *r, struct bytes key, const struct record *old, const struct record *next)
{
	struct record whole;

	if (old->version == 0 || old->expires || old->value_size != next->value.size ||
	    old->flags != next->flags || old->lease != next->lease || old->lock_index != next->lock_index ||
	    !may_read_key(r, key))
		return false;
	return run_read_whole(r, key, &whole) && bytes_equal(whole.value, next->value);
}

enum err step_set(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct record old, next;

	/* Only the numbers of `old` stay valid. */
	run_read_record(r, TABLE_KEYS, s->key, &old);
	if (!pass_verdict(r, verdict_on_set(r, s, &old), result))
		return r->error;
	next = record_after_set(r, s, &old);
	if (!is_unchanged(r, s->key, &old, &next))
		run_write_version(r, TABLE_KEYS, s->key, next);
	if ((s->flags & KV_KEYS_ONLY) != 0)
		append_checked_key(r, s->key, true);
	return r->error;
}

/* --- the others --- */

enum err step_delete_if(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct record old;

	if (run_read_record(r, TABLE_KEYS, s->key, &old) &&
	    pass_verdict(r, old.modify == s->number ? VERDICT_PASSED : VERDICT_STALE, result))
		run_delete(r, TABLE_KEYS, s->key);
	return r->error;
}

static enum kv_verdict verdict_on_check(const struct kv_step *s, const struct record *record)
{
	if (s->options == KV_IF_ABSENT)
		return record->version == 0 ? VERDICT_PASSED : VERDICT_EXISTS;
	if (record->version == 0)
		return VERDICT_ABSENT;
	if (s->options == KV_IF_MODIFY && record->modify != s->number)
		return VERDICT_STALE;
	/* No session has a negative id. */
	if (s->options == KV_IF_HOLDER && (record->lease != s->number || s->number > KV_LEASE_ID_MAX))
		return VERDICT_NOT_HOLDER;
	return VERDICT_PASSED;
}

enum err step_check(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct record record;

	run_read_record(r, TABLE_KEYS, s->key, &record);
	pass_verdict(r, verdict_on_check(s, &record), result);
	append_checked_key(r, s->key, (s->flags & KV_KEYS_ONLY) != 0);
	return r->error;
}
