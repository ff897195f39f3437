#include "worker/kv/txn/allowance.h"

#include <sys/param.h>

#include "worker/kv/changes.h"
#include "worker/kv/quota/quotas.h"
#include "worker/kv/state.h"
#include "worker/kv/txn/txn_walk.h"

/* Any command may also sweep tokens, store its own, and hand a lock over. */
#define COMMAND_BYTES 8192
#define TOMBSTONE_ROW_BYTES (KV_DELETE_ROW_ROOM + 4 * TOMBSTONE_LEVELS * TOMBSTONE_SLOTS * 8)
#define TOMBSTONE_ROWS_MAX 16
#define RECORD_HEAD_BYTES 64
#define TOKEN_ROWS_BYTES 192 /* without the token and the results of the steps */
#define STEP_RESULT_BYTES 16
/* The old and the new row of a quota, each with a prefix and with the key at which counting goes on. */
#define QUOTA_ROW_BYTES (KV_DELETE_ROW_ROOM + 8 * (KV_KEY_BYTES_MAX + RECORD_HEAD_BYTES))

struct estimator {
	struct allowance_estimate estimate;
	uint64_t deletions;
};

static bool step_only_removes(enum kv_step_kind kind)
{
	return kind == STEP_DELETE || kind == STEP_DELETE_IF || kind == STEP_DELETE_RANGE ||
	       kind == STEP_REVOKE || kind == STEP_EXPIRE || kind == STEP_COMPACT || kind == STEP_UNLOCK ||
	       kind == STEP_WITHDRAW || kind == STEP_DELETE_PRINCIPAL || kind == STEP_DELETE_QUOTA ||
	       kind == STEP_DELETE_USER || kind == STEP_REVOKE_ROLE || kind == STEP_DELETE_ROLE ||
	       kind == STEP_REMOVE_GRANT || kind == STEP_REMOVE_RIGHTS;
}

/* These steps may use the reserve of a full disk. A key or a lease would end if they had to wait for space. */
static bool step_only_prolongs(enum kv_step_kind kind)
{
	return kind == STEP_RENEW || kind == STEP_REFRESH;
}

/* Leases, locks and times to live have rows of their own. */
static uint64_t estimate_rows(const struct txn_part *part)
{
	return part->subject == SUBJECT_KEYS && part->step->lease == 0 && part->step->ttl_ms == 0 ? 1 : 4;
}

static enum err estimate_part(void *arg, const struct txn_part *part)
{
	const struct kv_step *s = part->step;
	struct estimator *e = arg;
	uint64_t head;

	if (s == NULL)
		return ERR_OK;
	e->estimate.steps++;
	e->estimate.returns_records |=
	    part->access == ACCESS_READ || part->subject == SUBJECT_LOCKS || (s->flags & KV_PREVIOUS) != 0;
	if (part->access != ACCESS_WRITE && s->kind != STEP_RENEW)
		return ERR_OK;
	head = s->key.size + s->content_type.size + RECORD_HEAD_BYTES;
	e->estimate.bytes += estimate_rows(part) * (KV_DELETE_ROW_ROOM + 4 * head) + s->value.size;
	if (s->kind == STEP_SET_QUOTA || s->kind == STEP_DELETE_QUOTA || s->kind == STEP_COUNT_QUOTAS)
		e->estimate.bytes += QUOTA_ROW_BYTES;
	if (!step_only_removes(s->kind))
		e->estimate.adds |= !step_only_prolongs(s->kind);
	else if (e->deletions++ < TOMBSTONE_ROWS_MAX)
		e->estimate.bytes += TOMBSTONE_ROW_BYTES;
	return ERR_OK;
}

struct allowance_estimate allowance_estimate(struct bytes txn)
{
	struct estimator e = { .estimate.bytes = COMMAND_BYTES };

	/* A malformed txn is never run, so any estimate will do. */
	(void)txn_walk(txn, estimate_part, &e);
	return e.estimate;
}

/* The cost counts a remembered answer twice. */
uint64_t allowance_for_answer(const struct kv_command *c, const struct allowance_estimate *estimate)
{
	if (c->token.size == 0)
		return 0;
	return TOKEN_ROWS_BYTES + 2 * c->token.size +
	       (estimate->returns_records ? MIN(c->allowance / 2, (uint64_t)KV_TOKEN_RESULT_BYTES_MAX)
					  : estimate->steps * STEP_RESULT_BYTES);
}

/* --- the cost. Like every rule of apply, it can change only with a feature level. --- */

static uint64_t value_bytes_of(enum kv_table table, struct bytes row)
{
	struct record record;

	return table == TABLE_KEYS && record_get(row, &record) == ERR_OK ? record.value_size : 0;
}

/* Key and record without the value are written twice: to the B-tree or the window, and to the table's log. */
static uint64_t cost_of_row(const struct kv_change *c, struct bytes row, bool writes_value)
{
	uint64_t value_bytes;

	if (row.size == 0)
		return 0;
	value_bytes = value_bytes_of(c->table, row);
	return 2 * (c->key.size + (c->table == TABLE_KEYS ? row_record_bytes(row) : row.size) - value_bytes) +
	       (writes_value ? value_bytes : 0);
}

uint64_t allowance_cost(const struct kv_changes *changes)
{
	/* The rows of deleted ranges, as cost_of_row() would count them. */
	uint64_t cost = changes->deleted.rows * KV_DELETE_ROW_ROOM +
			2 * (changes->totals.key_bytes + changes->totals.head_bytes);

	for (size_t i = 0; i < kv_changes_count(changes); i++) {
		struct kv_change c = kv_changes_at(changes, i);

		cost += KV_DELETE_ROW_ROOM + cost_of_row(&c, c.old_record, false) +
			cost_of_row(&c, c.new_record, true);
	}
	return cost;
}

/* The old and the new row count twice each. */
uint64_t allowance_for_quotas(const struct kv *kv, struct bytes key, const struct quota **last)
{
	const struct quota *innermost = quota_around(kv->quotas, key);
	uint64_t bytes = 0;

	for (const struct quota *q = innermost; q != NULL && !quota_encloses(q, *last); q = q->outer)
		bytes +=
		    KV_DELETE_ROW_ROOM + 4 * (q->prefix.size + q->record.uncounted.size + RECORD_HEAD_BYTES);
	*last = innermost;
	return bytes;
}

uint64_t allowance_exceeded(struct bytes result)
{
	struct reader reader = reader_of(result);
	struct kv_result r;

	return kv_result_get(&reader, &r) && r.error == ERR_ALLOWANCE ? r.present : 0;
}
