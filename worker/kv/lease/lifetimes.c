#include "worker/kv/lease/lifetimes.h"

#include "worker/kv/lease/leases.h"
#include "worker/kv/lease/timers.h"

static struct row key_deadline_row(struct bytes key)
{
	return (struct row){ ROW_KEY_DEADLINE, 0, key };
}

void lifetimes_put(struct run *r, const struct kv_step *s)
{
	if (s->lease != 0)
		lease_require_to_attach(r, s);
	r->checked_lease = s->lease;
	if (s->ttl_ms != 0)
		row_set_deadline(r, key_deadline_row(s->key), r->time_ms + s->ttl_ms);
}

static void follow_key(struct run *r, const struct kv_change *c)
{
	struct record was = { 0 }, is = { 0 };
	struct blob *key;

	if (c->old_record.size > 0)
		run_ok(r, record_get(c->old_record, &was));
	if (c->new_record.size > 0)
		run_ok(r, record_get(c->new_record, &is));
	if (was.lease == is.lease && was.expires == is.expires)
		return;
	/* A copy, because each further change may move the list. */
	key = blob_new(c->key);
	if (was.lease != 0)
		row_delete(r, (struct row){ ROW_ATTACHED, was.lease, blob_bytes(key) });
	if (is.lease != 0)
		row_write_number(r, (struct row){ ROW_ATTACHED, is.lease, blob_bytes(key) }, 0);
	if (was.expires)
		row_set_deadline(r, key_deadline_row(blob_bytes(key)), 0);
	blob_unref(key);
}

static enum err follow_key_of_range(void *arg, const struct kv_change *c)
{
	struct run *r = arg;

	follow_key(r, c);
	return r->error;
}

/* After the step and not within it, because the table must not be used during a scan. */
enum err lifetimes_follow(struct run *r)
{
	if (r->changes == NULL || r->kv->meta.level < FEATURE_LEVEL_LEASES)
		return r->error;
	while (r->followed < kv_changes_count(r->changes)) {
		struct kv_change c = kv_changes_at(r->changes, r->followed++);

		if (c.table == TABLE_KEYS)
			follow_key(r, &c);
	}
	while (r->followed_ranges < changes_range_count(r->changes)) {
		struct range_change c = changes_range_at(r->changes, r->followed_ranges++);

		if (c.has_lifetimes)
			run_ok(
			    r, deleted_range_walk(c.range, r->kv->table, UINT64_MAX, follow_key_of_range, r));
	}
	return r->error;
}

enum err step_refresh(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	said->count = row_read_number(r, key_deadline_row(s->key)) != 0;
	if (said->count > 0)
		lifetimes_put(r, s);
	return r->error;
}

enum err step_time_left(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	struct lease_record lease;
	struct record record;
	uint64_t deadline_ms = 0;

	run_read_record(r, TABLE_KEYS, s->key, &record);
	if (record.expires)
		deadline_ms = row_read_number(r, key_deadline_row(s->key));
	else if (record.lease != 0 && lease_is_alive(r, record.lease, &lease))
		deadline_ms = timers_deadline(r->kv->timers, record.lease, &lease);
	said->more = record.expires || record.lease != 0;
	said->count = timers_left(r->kv->timers, deadline_ms);
	return r->error;
}
