#include "ctl/keys/prefix.h"

#include <limits.h>

#include "common/random.h"
#include "ctl/io/confirm.h"
#include "ctl/client/failover.h"

#define STEP_KEYS 10000
#define WHOLE_KEYS_MOST 1000000
#define UNKNOWN_KEYS LLONG_MAX

struct deletion {
	struct bytes prefix;
	uint64_t key[2]; /* the idempotency key of its next request */
	long long step_keys, deleted, revision;
};

static void renew_deletion_key(struct deletion *d)
{
	d->key[0] = random_secret();
	d->key[1] = random_secret();
}

/* The request gets as much time as this number of steps. */
static struct query query_of_deletion(const struct deletion *d, long long steps)
{
	struct query q = query_new("DELETE", "/v1/kv");

	q.timeout = span_times(q.timeout, steps);
	if (!option_given(OPT_ONCE))
		query_set_key(&q, d->key[0], d->key[1]);
	query_parameter(&q, "prefix", d->prefix);
	query_fence(&q);
	return q;
}

/* Frees the verdict. Returns whether keys are left. */
static bool handle_deletion_answer(struct deletion *d, struct verdict *v)
{
	bool more;

	if (v->status != EXIT_OK && d->deleted > 0)
		remark("%lld keys were deleted before a step failed", d->deleted);
	verdict_require(v);
	d->deleted += doc_number(trip_json(v->trip), "deleted");
	d->revision = doc_number(trip_json(v->trip), "revision");
	more = doc_is(trip_json(v->trip), "more");
	verdict_free(v);
	return more;
}

/* Returns whether keys are left. Full disks may lack the room even for one step, so a refused step is halved. */
static bool delete_one_step(struct deletion *d)
{
	struct query q = query_of_deletion(d, 1);
	struct verdict v;

	query_number(&q, "limit", d->step_keys);
	v = failover_try(&q);
	if (v.trip->status == 413 && d->step_keys > 1) {
		d->step_keys /= 2;
		verdict_free(&v);
		return true;
	}
	renew_deletion_key(d);
	return handle_deletion_answer(d, &v);
}

/* False: the cluster has refused so many keys. The first step then has the same idempotency key, so that an earlier attempt
 * which is still on its way cannot delete keys later. */
static bool delete_at_once(struct deletion *d, long long keys)
{
	struct query q = query_of_deletion(d, keys > STEP_KEYS ? (keys - 1) / STEP_KEYS + 1 : 1);
	struct verdict v = failover_try(&q);

	if (v.trip->status != 413)
		return !handle_deletion_answer(d, &v);
	verdict_free(&v);
	return false;
}

/* Returns how many keys the deletion must be prepared for. */
static long long estimate_keys(struct bytes prefix)
{
	struct query q = query_new("GET", "/v1/kv");
	struct verdict v;
	long long keys;

	query_parameter(&q, "prefix", prefix);
	query_number(&q, "count", 1);
	query_number(&q, "keys", 1);
	query_number(&q, "limit", 1);
	v = failover_try(&q);
	if (v.trip->status != 403)
		verdict_require(&v);
	/* The right to write does not include the right to read. Each attempt at too many keys would stall the cluster. */
	keys = v.trip->status == 403 || doc_is(trip_json(v.trip), "partial")
		   ? UNKNOWN_KEYS
		   : doc_number(trip_json(v.trip), "count");
	verdict_free(&v);
	return keys;
}

static json_t *run_deletion(struct bytes prefix, bool at_once, long long keys)
{
	struct deletion d = { .prefix = prefix, .step_keys = STEP_KEYS };

	renew_deletion_key(&d);
	if (!at_once || !delete_at_once(&d, keys))
		while (delete_one_step(&d))
			continue;
	return json_pack("{sIsI}", "revision", d.revision, "deleted", d.deleted);
}

static void confirm_deletion(struct bytes prefix, long long keys)
{
	SCOPED_BUF which = { 0 };

	if (keys == UNKNOWN_KEYS)
		buf_append_text(&which, "all keys");
	else
		buf_printf(&which, "%lld %s", keys, keys == 1 ? "key" : "keys");
	if (prefix.size > 0)
		buf_printf(&which, " with the prefix \"%.*s\"", (int)prefix.size, prefix.data);
	confirm_ask("Delete %s%s?", buf_text(&which), prefix.size == 0 ? ", the whole store" : "");
}

json_t *prefix_delete(struct bytes prefix)
{
	const long long keys = option_given(OPT_ONCE) && !confirm_is_due() ? 0 : estimate_keys(prefix);

	/* Zero may also come from a cluster that cannot count. */
	confirm_deletion(prefix, keys > 0 ? keys : UNKNOWN_KEYS);
	/* A large deletion outlasts a node's time for an answer, and only a repetition learns its outcome. */
	if (option_given(OPT_ONCE))
		return prefix_delete_in_steps(prefix);
	return run_deletion(prefix, keys <= WHOLE_KEYS_MOST, keys);
}

json_t *prefix_delete_in_steps(struct bytes prefix)
{
	return run_deletion(prefix, false, 0);
}
