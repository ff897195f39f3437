#include "worker/replica/apply.h"

#include "worker/replica/state/state.h"
#include "worker/kv/txn/allowance.h"
#include "worker/replica/agreement.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/writes/charges.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/token_clock.h"
#include "worker/replica/requests/passing/lag.h"
#include "worker/replica/requests/admin/quota_keeper.h"
#include "worker/replica/requests/leases/reaper.h"
#include "worker/replica/requests/leases/renewals.h"
#include "worker/replica/requests/request.h"
#include "worker/replica/requests/leases/waiters.h"
#include "worker/replica/requests/watches/watch.h"
#include "worker/replica/requests/writes/write_turns.h"
#include "worker/replica/snapshot/image_receive.h"
#include "worker/replica/base/space.h"

void apply_init(struct replica *r)
{
	r->unapplied = xcalloc(1, sizeof(*r->unapplied));
}

void apply_fini(struct replica *r)
{
	entries_free(r->unapplied);
}

static void take_progress(struct replica *r)
{
	raft_applied(r->raft, r->meta.applied_index);
	request_applied(r, r->meta.applied_term);
}

static enum limit find_refusing_limit(struct bytes encoded)
{
	struct reader reader = reader_of(encoded);
	struct kv_result result;

	kv_result_get(&reader, &result);
	if (result.error == ERR_QUOTA)
		return LIMIT_QUOTA;
	return result.error == ERR_TOKENS_FULL ? LIMIT_IDEMPOTENCY_KEYS : LIMIT_NONE;
}

static void answer_write(struct replica *r, const struct apply_batch *w, const struct write_outcome *o)
{
	struct pending *p = pending_find(r->pendings, o->number);
	struct bytes result = bytes_of(w->results.data + o->from, o->size);
	uint64_t cost = allowance_exceeded(result);

	if (cost != 0) {
		reaper_note_cost(r, o->index, cost);
		quota_keeper_note_cost(r, o->index, cost);
	}
	/* The request may be over: its time was up, or its client has left. */
	if (p == NULL || p->stage != STAGE_WRITTEN)
		return;
	write_turns_settle(r, p, slow_entries_find(&w->slow, o->index));
	if (cost != 0) {
		p->allowance = attempt_allowance(r, cost);
		attempt_again(r, p);
		return;
	}
	p->index = o->index;
	p->refused_by = find_refusing_limit(result);
	if (p->client != CLIENT_SELF)
		r->acknowledged = o->index;
	if (!gate_takes_result(r, p, result))
		answer_result(r, p, result, r->meta.revision);
}

/* As etcd's --warning-apply-duration. */
#define SLOW_APPLY_MS 100

static void on_applied(struct replica *r, const struct apply_batch *w)
{
	if (w->access.size > 0 || w->hashes.count > 0)
		wake_parts(r, WAKE_ALL);
	if (w->access.size > 0) {
		gate_take_changes(r, buf_bytes(&w->access));
		token_clock_reset(r);
		watches_recheck(r);
	}
	for (size_t i = 0; i < w->hashes.count; i++)
		agreement_note(r, w->hashes.list[i]);
	metric_add(
	    r->metrics->etcd_server_slow_apply_total, slow_entries_count(&w->slow, span_ms(SLOW_APPLY_MS)));
	write_turns_applied(r, w);
	for (size_t i = 0; i < w->outcome_count; i++)
		answer_write(r, w, &w->outcomes[i]);
	token_clock_follow(r);
	watches_feed(r, &w->feed);
	waiters_wake(r, buf_bytes(&w->woken));
	if (w->survey_outdated)
		reaper_note_change(r);
	space_settle(r, w->reserved);
	take_progress(r);
}

static void on_switched(struct replica *r, struct principals *principals)
{
	agreement_replaced(r);
	gate_take_principals(r, principals);
	token_clock_reset(r);
	watches_recheck(r);
	watches_feed(r, &(struct feed){ 0 });
	take_progress(r);
}

/*
 * The state lane must never wait for space, because only that lane can free any. So an entry goes there only if its allowance
 * fits. One that writes much more than it carries must also leave what a start needs. Any other may use that up: the marks
 * of space.h allow for what is in the log.
 */
static bool reserve_for_entry(struct replica *r, const struct entry *e, uint64_t *reserved)
{
	struct reader reader = reader_of(blob_bytes(e->data));
	const struct space_view *s = space_of(r);
	struct kv_command c = { 0 };
	uint64_t bytes = 0, spare = 0;

	if (e->type == ENTRY_WRITE && kv_command_get(&reader, &c))
		bytes = charge_of_command(&c);
	/* Nearly every entry leaves that anyway, and need not be walked. */
	if ((c.flags & KV_ALLOWANCE) != 0 && !space_fits(r, bytes, s->marks.spent) &&
	    c.allowance > allowance_estimate(c.txn).bytes)
		spare = s->marks.spent;
	if (!space_reserve(r, bytes, spare))
		return false;
	*reserved += bytes;
	return true;
}

/* Returns how many of the entries have found space. */
static size_t submit_entries(struct replica *r, const struct entry *entries, size_t count)
{
	struct apply_batch *w;
	uint64_t reserved = 0;
	size_t taken = 0;

	while (taken < count && reserve_for_entry(r, &entries[taken], &reserved))
		taken++;
	if (taken == 0)
		return 0;
	w = xcalloc(1, sizeof(*w));
	w->work.wakes = WAKE_STATE | WAKE_APPLIED;
	for (size_t i = 0; i < taken; i++) {
		entries_add(&w->entries, &entries[i]);
		if (entries[i].type != ENTRY_WRITE)
			w->work.wakes = WAKE_ALL;
	}
	w->done = on_applied;
	w->reserved = reserved;
	w->watched = watches_count(r) > 0;
	w->previous = watches_want_previous(r);
	renewals_note_entries(r, entries, taken);
	applier_submit(r, w);
	return taken;
}

void apply_committed(struct replica *r, const struct raft_ready *rd)
{
	struct entries *waiting = r->unapplied;
	size_t taken = waiting->count > 0 ? 0 : submit_entries(r, rd->committed, rd->committed_count);

	for (size_t i = taken; i < rd->committed_count; i++)
		entries_add(waiting, &rd->committed[i]);
}

void apply_resume(struct replica *r)
{
	struct entries *waiting = r->unapplied, rest = { 0 };
	size_t taken = waiting->count > 0 ? submit_entries(r, waiting->data, waiting->count) : 0;

	if (taken == 0)
		return;
	for (size_t i = taken; i < waiting->count; i++)
		entries_add(&rest, &waiting->data[i]);
	entries_free(waiting);
	*waiting = rest;
}

void apply_image(struct replica *r)
{
	struct received_image image = image_receive_take(r);

	/* The image may contain writes that wait here for their result, and nobody can tell which. They are answered
	 * "unknown". */
	request_skipped(r, image.pos.term);
	scan_break(r, "the state was replaced by an image");
	/* Before the switch is submitted: results of the old state that are still on the lane must not count for the
	 * new one. */
	agreement_replacing(r);
	entries_free(r->unapplied);
	space_unpause(r);
	lag_note_commit(r, image.pos.index);
	/* The next entry that raft hands out is the one after the image. */
	applier_switch(r, image.table, image.kv, image.pos.index, on_switched);
}
