#include <inttypes.h>
#include <sys/param.h>

#include "tests/sim/access_laws.h"
#include "tests/sim/quota_laws.h"
#include "tests/sim/universe.h"
#include "worker/replica/state/apply_entry.h"
#include "worker/kv/txn/allowance.h"
#include "worker/kv/changes.h"
#include "worker/kv/history/window.h"
#include "worker/kv/table/removals.h"

static struct kv_result decode(struct bytes encoded)
{
	struct reader reader = reader_of(encoded);
	struct kv_result r;

	kv_result_get(&reader, &r);
	return r;
}

/* ---- entries ---- */

void results_on_state(struct universe *u, const struct node *n, const struct kv_meta *meta)
{
	const struct model_point *p = model_at_index(&u->model, meta->applied_index);

	if (p == NULL)
		universe_fail(u, "n%d has a state as of %" PRIu64 ", which nobody has applied", n->number + 1,
		    meta->applied_index);
	if (meta->revision != p->revision)
		universe_fail(u, "n%d has revision %" PRIu64 " at index %" PRIu64 ", the model has %" PRIu64,
		    n->number + 1, meta->revision, p->index, p->revision);
	if (meta->level != p->level || meta->compacted != p->compacted)
		universe_fail(u, "n%d has another feature level or compaction at %" PRIu64 " than the model",
		    n->number + 1, p->index);
}

static void note_write(struct universe *u, const struct model_point *was, const struct model_point *p)
{
	struct reader reader = reader_of(blob_bytes(p->entry));
	struct kv_result r = decode(blob_bytes(p->result));
	struct kv_command c;
	uint32_t number;
	struct op *o;

	if (!kv_command_get(&reader, &c) || !txns_number(c.txn, &number) || r.replayed ||
	    r.error == ERR_ALLOWANCE || r.error == ERR_QUOTA || access_is_refusal(r.error))
		return;
	if (number >= u->history.count || u->history.ops[number].outcome == OP_REFUSED)
		universe_fail(u, "operation %" PRIu32 " is applied, but was refused or never made", number);
	o = &u->history.ops[number];
	if (o->index != 0)
		universe_fail(u,
		    "operation %" PRIu32 " took effect twice, at the indexes %" PRIu64 " and %" PRIu64,
		    number, o->index, p->index);
	if (r.error == ERR_TOO_LARGE) {
		o->too_large = true;
		u->deeds.cases[p->level >= FEATURE_LEVEL_LARGE_DELETES ? CASE_DELETE_REFUSED
								       : CASE_DELETE_REFUSED_OLD]++;
		return;
	}
	if (r.error == ERR_NO_KEY) {
		o->keeps_absent = true;
		return;
	}
	if (r.error == ERR_CONFLICT) {
		o->failed = true;
		u->deeds.cases[CASE_TXN_FAILED]++;
		return;
	}
	if (r.error == ERR_FUTURE) {
		o->too_early = true;
		u->deeds.cases[CASE_TXN_REFUSED]++;
		return;
	}
	o->index = p->index;
	u->deeds.cases[p->changes > was->changes ? CASE_TXN_CHANGED : CASE_TXN_UNCHANGED]++;
	u->deeds.cases[CASE_TXN_OLD] += p->level < FEATURE_LEVEL_REVISIONS;
	u->deeds.cases[CASE_COMPACTION] += p->compacted > was->compacted;
}

static struct kv_record decode_stored(struct bytes key, struct bytes encoded, uint64_t revision)
{
	struct record r = { .modify = revision };

	if (encoded.size > 0)
		record_get(encoded, &r);
	return (struct kv_record){ key, r.create, r.modify, r.version, r.content_type, r.value, r.lease,
		r.flags, r.lock_index, r.byline };
}

/* The table has lost the rows of a deleted range by now. So the model's next changes must be as many deletions, from its first key to
 * its last. The state hash shows that they are the same rows. */
static bool check_deleted_range(struct universe *u, const struct deleted_range *d, size_t *at)
{
	const struct model *m = &u->model;
	struct bytes last = bytes_of(d->keys.to.data, d->keys.to.size - 1);

	u->deeds.cases[CASE_DELETE_RANGE_UNLISTED]++;
	if (d->rows > m->change_count - *at || !bytes_equal(m->changes[*at].record.key, d->keys.from) ||
	    !bytes_equal(m->changes[*at + d->rows - 1].record.key, last))
		return false;
	for (uint64_t i = 0; i < d->rows; i++) {
		const struct kv_record *is = &m->changes[(*at)++].record;

		if (is->version != 0)
			return false;
		lock_laws_on_change(u, is, is);
	}
	return true;
}

/* No result shows which keys have expired, or who has got a lock. */
static void check_changes(struct universe *u, const struct kv_changes *changes)
{
	const struct model *m = &u->model;
	const struct model_point *p = model_last(m);
	size_t at = m->change_count - (p->changes - p[-1].changes), ranges = 0;
	bool same = true;

	for (size_t i = 0;; i++) {
		struct kv_record was, is;
		struct kv_change c;

		while (
		    ranges < changes_range_count(changes) && changes_range_at(changes, ranges).position == i)
			same &= check_deleted_range(u, changes_range_at(changes, ranges++).range, &at);
		if (i == kv_changes_count(changes))
			break;
		c = kv_changes_at(changes, i);
		if (c.table != TABLE_KEYS && c.table != TABLE_LOCKS)
			continue;
		was = decode_stored(c.key, c.old_record, 0);
		is = decode_stored(c.key, c.new_record, p->revision);
		if (c.table == TABLE_KEYS && is.version == 0)
			is.byline = buf_bytes(&changes->byline);
		lock_laws_on_change(u, &was, &is);
		same = same && at < m->change_count && model_same_record(&is, &m->changes[at++].record);
	}
	if (!same || at != m->change_count)
		universe_fail(u, "entry %" PRIu64 " makes other changes than in the model", p->index);
}

/* If the first step is a grant. */
static uint64_t granted_id(struct bytes result)
{
	struct reader reader = reader_of(decode(result).steps);
	struct kv_step_result step;
	struct kv_lease lease;

	kv_step_result_get(&reader, &step);
	reader = reader_of(step.records);
	kv_lease_get(&reader, &lease);
	return lease.id;
}

static void advance_model(
    struct universe *u, const struct entry *e, const struct kv_changes *changes, struct bytes result)
{
	struct model_point was = *model_last(&u->model);
	uint64_t large_deletes = u->model.large_deletes;
	const struct model_point *p;

	u->model.chosen_id = granted_id(result);
	u->model.excess_cost = allowance_exceeded(result);
	model_apply(&u->model, e);
	p = model_last(&u->model);
	u->deeds.cases[CASE_DELETE_LARGE] += u->model.large_deletes - large_deletes;
	access_laws_on_entry(u);
	if (e->type == ENTRY_WRITE) {
		note_write(u, &was, p);
		check_changes(u, changes);
		lease_laws_on_write(u, e->pos);
	}
	u->deeds.cases[CASE_UPGRADE_FROM_2] += was.level == 2 && p->level > 2;
	if (was.index > 0 && was.level < FEATURE_LEVEL_REVISIONS && p->level >= FEATURE_LEVEL_REVISIONS)
		u->deeds.cases[was.level == 0 ? CASE_UPGRADE_FROM_0 : CASE_UPGRADE_FROM_1]++;
}

/* The model does not spell out what a caller lacks. */
static bool is_modelled(struct bytes result, struct bytes modelled)
{
	struct kv_result r = decode(result), m = decode(modelled);

	return access_is_refusal(m.error) ? r.error == m.error && r.revision == m.revision
					  : bytes_equal(result, modelled);
}

/* The linker sends the replicas' calls here. Frames would not do: a cluster of one node sends none. */
__typeof__(apply_entry) __real_apply_entry, __wrap_apply_entry;

enum err __wrap_apply_entry(
    struct kv *kv, const struct entry *e, struct kv_changes *changes, struct buf *result)
{
	struct universe *u = universe_running;
	struct node *n = u->story.speaker != NOBODY ? &u->nodes[u->story.speaker] : NULL; /* else a restore */
	size_t from = result->size;
	bool is_removing = removals_pending(kv_removals(kv)) > 0;
	bool is_first = e->pos.index == model_last(&u->model)->index + 1;
	enum err error = __real_apply_entry(kv, e, changes, result);

	if (error != ERR_OK || n == NULL || founders_is_apart(n))
		return error;
	u->deeds.cases[CASE_REMOVAL_OVERTAKEN] += is_removing;
	if (is_first)
		advance_model(u, e, changes, bytes_of(result->data + from, result->size - from));
	scarcity_on_entry(n, e, changes, bytes_of(result->data + from, result->size - from));
	results_on_state(u, n, kv_meta(kv));
	quota_laws_on_entry(u, n, kv, is_first);
	if (!is_modelled(bytes_of(result->data + from, result->size - from),
		blob_bytes(model_at_index(&u->model, e->pos.index)->result)))
		universe_fail(u, "n%d applies %" PRIu64 " with another result than the model", n->number + 1,
		    e->pos.index);
	return ERR_OK;
}

__typeof__(kv_limits) __real_kv_limits, __wrap_kv_limits;

/* Scales each of the two limits down to the plan's. It is still the product that says which one a level has. */
const struct kv_limits *__wrap_kv_limits(unsigned level)
{
	static struct kv_limits scaled[FEATURE_LEVEL_MOST + 1];
	const struct kv_limits *real = __real_kv_limits(level);
	const struct plan *p = &universe_running->plan;

	if (p->small_delete_keys == 0 || level > FEATURE_LEVEL_MOST)
		return real;
	scaled[level] = *real;
	if (real->delete_keys == KV_SMALL_DELETE_KEYS_MAX)
		scaled[level].delete_keys = p->small_delete_keys;
	if (real->delete_keys == KV_DELETE_KEYS_MAX)
		scaled[level].delete_keys = p->large_delete_keys;
	scaled[level].lease_keys = KV_PART_KEYS_MAX;
	return &scaled[level];
}

/* ---- writes ---- */

/* Apart from whether it is repeated. */
static bool is_same_result(struct kv_result a, struct kv_result b)
{
	return a.error == b.error && a.revision == b.revision && a.otherwise == b.otherwise &&
	       a.failed_guard == b.failed_guard && a.present == b.present && bytes_equal(a.steps, b.steps);
}

/* Whether a compaction has reached the answer was checked when the repetition was applied. */
static bool is_result_of(struct kv_result r, const struct model_point *p)
{
	struct buf bare = { 0 };
	bool same;

	model_forget_values(blob_bytes(p->result), &bare);
	same = is_same_result(r, decode(blob_bytes(p->result))) ||
	       (r.replayed && is_same_result(r, decode(buf_bytes(&bare))));
	buf_free(&bare);
	return same;
}

static void check_written(struct universe *u, const struct ask *a, struct kv_result r)
{
	const struct op *o = &u->history.ops[a->op];
	const struct model_point *p = model_at_index(&u->model, o->index);

	if ((r.error == ERR_FUTURE && o->too_early) || (r.error == ERR_TOO_LARGE && o->too_large) ||
	    (r.error == ERR_NO_KEY && o->keeps_absent) || (r.error == ERR_CONFLICT && o->failed))
		return;
	if (o->index == 0 || !is_result_of(r, p))
		universe_fail(u, "operation %" PRIu32 " is told a result (%s) that no entry of it had", a->op,
		    err_name((enum err)r.error));
	u->history.compacted = MAX(u->history.compacted, p->compacted);
}

/* ---- reads ---- */

uint64_t results_check_read(struct universe *u, const struct node *n, struct bytes txn, struct bytes result)
{
	struct kv_result r = decode(result);
	const struct model_point *p = model_at_revision(&u->model, r.revision);
	struct buf expected = { 0 };
	const struct model_reach reach = model_read(&u->model, NULL, txn, r.revision, &expected);
	uint64_t oldest = r.error == ERR_COMPACTED ? reach.named : reach.needed;

	if (p == NULL)
		universe_fail(
		    u, "n%d answers at revision %" PRIu64 ", which no entry made", n->number + 1, r.revision);
	if (r.error == ERR_COMPACTED) {
		if (oldest >= r.present || r.present > r.revision)
			universe_fail(u,
			    "n%d at %" PRIu64 " refuses to read %" PRIu64 " and names the floor %" PRIu64,
			    n->number + 1, r.revision, oldest, r.present);
	} else if (!bytes_equal(result, buf_bytes(&expected))) {
		universe_fail(u,
		    "n%d at %" PRIu64 " reads %" PRIu64 " with another result (%s) than the model",
		    n->number + 1, r.revision, oldest, err_name((enum err)r.error));
	} else if (oldest < MAX(p->compacted, p->counted_from)) {
		universe_fail(u, "n%d reads %" PRIu64 ", where no node may read below %" PRIu64,
		    n->number + 1, oldest, MAX(p->compacted, p->counted_from));
	}
	buf_free(&expected);
	return oldest;
}

/* Has the node used its own state, in one life, since the operation began? */
static bool was_on_its_own(const struct node *n, const struct op *o)
{
	return node_up(n) && n->window.opened.ns < o->begun.ns && n->relayed.ns < o->begun.ns &&
	       !node_relays(n);
}

/* The leader that the node must have asked and heard, or NULL. */
static const struct node *steady_leader(const struct universe *u, const struct node *n, const struct op *o)
{
	if (n->leader == 0 || n->leader != replica_view(n->replica).leader ||
	    n->leader_since.ns >= o->begun.ns || n->jumped.ns >= o->begun.ns)
		return NULL;
	for (int i = 0; i < u->plan.nodes; i++)
		if (u->nodes[i].incarnation == n->leader && was_on_its_own(&u->nodes[i], o))
			return &u->nodes[i];
	return NULL;
}

void results_check_floor(struct universe *u, const struct node *n, const struct op *o, uint64_t floor)
{
	const struct node *leader = steady_leader(u, n, o);

	if (!was_on_its_own(n, o))
		return;
	if (o->level != LEVEL_LEADER && n->window.lowered.ns < o->begun.ns && floor > n->window.floor)
		universe_fail(u, "n%d names the floor %" PRIu64 ", but its own is %" PRIu64, n->number + 1,
		    floor, n->window.floor);
	if (leader != NULL && leader->window.lowered.ns < o->begun.ns &&
	    floor > MAX(leader->window.floor, model_last(&u->model)->compacted))
		universe_fail(u, "n%d names the floor %" PRIu64 ", but its leader's is %" PRIu64,
		    n->number + 1, floor, leader->window.floor);
}

void results_check_refused_events(
    struct universe *u, const struct node *n, struct instant begun, uint64_t revision)
{
	const struct replica *r = n->replica;

	if (!was_on_its_own(n, &(struct op){ .begun = begun }) || n->window.lowered.ns >= begun.ns ||
	    replica_view(r).quarantined || model_last(&u->model)->level < FEATURE_LEVEL_ETCD ||
	    u->drawn.faults[FAULT_UPGRADE])
		return;
	if (kv_meta(r->kv)->compacted == revision && window_extent(kv_window(r->kv)).base < revision)
		universe_fail(u,
		    "n%d refuses a watch the revision of its compaction at %" PRIu64 ", which it has",
		    n->number + 1, revision);
}

/* The compaction that the answer must respect. */
static uint64_t known_compaction(const struct universe *u, const struct ask *a, const struct op *o)
{
	if (o->level == LEVEL_LINEARIZABLE)
		return o->compacted_before;
	if (o->level == LEVEL_STALE && was_on_its_own(&u->nodes[a->node], o))
		return model_at_index(&u->model, a->applied)->compacted;
	return 0;
}

static void count_past(struct universe *u, const struct ask *a, const struct op *o)
{
	static const enum sim_case by_level[] = { [LEVEL_LINEARIZABLE] = CASE_PAST_LINEARIZABLE,
		[LEVEL_LEADER] = CASE_PAST_LEADER,
		[LEVEL_STALE] = CASE_PAST_STALE };
	const struct node *n = &u->nodes[a->node];
	uint64_t *cases = u->deeds.cases;

	cases[by_level[o->level]]++;
	cases[CASE_PAST_RELAYED] += node_relays(n);
	cases[CASE_PAST_AFTER_RESTORE] += u->plan.restored;
	if (o->level == LEVEL_LEADER || !was_on_its_own(n, o))
		return;
	cases[CASE_PAST_FROM_LEADER] += o->as_of < a->floor;
	cases[CASE_PAST_ASKED_AGAIN] += o->as_of < a->floor && o->level == LEVEL_STALE &&
					instant_between(o->begun, u->now).ns > u->plan.election.ns;
	cases[CASE_PAST_FROM_FILES] += o->as_of >= n->window.floor && o->as_of < n->window.opened_revision;
	cases[CASE_PAST_AFTER_IMAGE] += n->window.image_revision > 1;
}

static void check_answered_read(struct universe *u, const struct ask *a, struct bytes result)
{
	const struct op *o = &u->history.ops[a->op];
	const struct node *n = &u->nodes[a->node];
	struct kv_result r = decode(result);
	uint64_t oldest = results_check_read(u, n, blob_bytes(o->txn), result);

	if (r.revision < o->min_revision)
		universe_fail(u, "operation %" PRIu32 " has min_revision %" PRIu64 " and saw %" PRIu64, a->op,
		    o->min_revision, r.revision);
	if (r.error == ERR_FUTURE && o->as_of <= o->told_before)
		universe_fail(u,
		    "operation %" PRIu32 " is told that %" PRIu64 " is future, but %" PRIu64 " was known",
		    a->op, o->as_of, o->told_before);
	history_check_age(u, &u->nodes[a->node], a->op, r.revision);
	if ((r.error == ERR_COMPACTED ? r.present : oldest) < known_compaction(u, a, o))
		universe_fail(u, "the answer to operation %" PRIu32 " ignores the compaction at %" PRIu64,
		    a->op, known_compaction(u, a, o));
	u->deeds.cases[CASE_COMPACTED] += r.error == ERR_COMPACTED;
	u->deeds.cases[CASE_FUTURE] += r.error == ERR_FUTURE;
	u->deeds.cases[CASE_MIN_REVISION] +=
	    o->min_revision > model_at_index(&u->model, a->applied)->revision;
	if (r.error == ERR_COMPACTED)
		results_check_floor(u, n, o, r.present);
	else if (oldest < r.revision)
		count_past(u, a, o);
}

void results_on_answer(struct universe *u, const struct ask *a, struct bytes result)
{
	struct op *o = &u->history.ops[a->op];

	if (o->kind == OP_READ)
		check_answered_read(u, a, result);
	else
		check_written(u, a, decode(result));
	o->outcome = OP_DONE;
	u->history.told = MAX(u->history.told, decode(result).revision);
}
