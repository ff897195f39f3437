#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "tests/sim/universe.h"
#include "worker/replica/base/context.h"
#include "worker/kv/lease/timers.h"

#define CHECKUP_MS 50
#define LATE_MS 1000

static const struct event_kind checkup_kind;

void lease_law(struct universe *u, uint64_t lease, bool holds, const char *law)
{
	if (!holds)
		universe_fail(
		    u, "%s (lease %" PRIu64 ", index %" PRIu64 ")", law, lease, model_last(&u->model)->index);
}

void lease_laws_fini(struct lease_laws *l)
{
	free(l->lives);
	free(l->proposals);
}

/* ---- times ---- */

int64_t lease_laws_fast_ms(const struct universe *u)
{
	int ppm = 0;

	for (int i = 0; i < u->plan.nodes; i++)
		ppm = MAX(ppm, u->plan.drift_ppm[i]);
	return (u->now.ns + u->now.ns / 1000000 * ppm) / 1000000 + u->leases.jumped_ms;
}

/* How long the slowest clock takes for this time. */
static int64_t slowly_ms(const struct universe *u, int64_t ms)
{
	int ppm = 0;

	for (int i = 0; i < u->plan.nodes; i++)
		ppm = MIN(ppm, u->plan.drift_ppm[i]);
	return ms * 1000000 / (1000000 + ppm);
}

static int64_t ms_since(const struct universe *u, struct instant then)
{
	return span_to_ms(instant_between(then, u->now));
}

/* ---- what leaders do; the linker sends their calls here ---- */

static struct lease_life *living(struct universe *u, uint64_t id)
{
	for (size_t i = u->leases.life_count; i-- > 0;)
		if (u->leases.lives[i].id == id)
			return u->leases.lives[i].ended == 0 ? &u->leases.lives[i] : NULL;
	return NULL;
}

static void add_proposal(struct universe *u, struct raft_pos pos, bool applied)
{
	struct lease_laws *l = &u->leases;

	l->proposals = model_grow(l->proposals, l->proposal_count, sizeof(*l->proposals));
	l->proposals[l->proposal_count++] =
	    (struct proposal){ pos, lease_laws_fast_ms(u), l->healthy_ms, applied };
}

/* A term of 0 finds the one that was applied. */
static struct proposal *find_proposal(struct universe *u, uint64_t term, uint64_t index)
{
	for (size_t i = u->leases.proposal_count; i-- > 0;) {
		struct proposal *p = &u->leases.proposals[i];

		if (p->pos.index == index && (term == 0 ? p->applied : p->pos.term == term))
			return p;
	}
	universe_fail(u, "nobody has proposed the entry %" PRIu64, index);
}

__typeof__(raft_propose) __real_raft_propose, __wrap_raft_propose;
__typeof__(raft_propose_from_reserve) __real_raft_propose_from_reserve, __wrap_raft_propose_from_reserve;
__typeof__(timers_renew) __real_timers_renew, __wrap_timers_renew;

static enum err watch_proposal(enum err e, const struct blob *data, const struct raft_pos *pos)
{
	if (e != ERR_OK) {
		universe_running->leases.healthy_since = universe_running->now;
		return e;
	}
	add_proposal(universe_running, *pos, false);
	renewal_laws_on_proposal(universe_running, pos->index, blob_bytes(data));
	return e;
}

enum err __wrap_raft_propose(
    struct raft *r, enum entry_type type, struct blob *data, struct instant now, struct raft_pos *pos)
{
	return watch_proposal(__real_raft_propose(r, type, data, now, pos), data, pos);
}

enum err __wrap_raft_propose_from_reserve(
    struct raft *r, struct blob *data, struct instant now, struct raft_pos *pos)
{
	return watch_proposal(__real_raft_propose_from_reserve(r, data, now, pos), data, pos);
}

/* A renewal may put the end off although no client hears of it. */
enum err __wrap_timers_renew(struct timers *t, uint64_t id, const struct lease_record *lease)
{
	struct universe *u = universe_running;
	enum err e = __real_timers_renew(t, id, lease);

	if (e != ERR_ENDING && living(u, id) != NULL)
		living(u, id)->touched = u->now;
	u->deeds.cases[CASE_RENEWAL_ENDING] += e == ERR_ENDING;
	u->deeds.cases[CASE_RENEWAL_LOGGED] += e == ERR_NEEDS_ENTRY;
	return e;
}

/* ---- entries ---- */

/* The end and the acknowledgement may become known in either order. */
static void check_life(struct universe *u, const struct lease_life *life)
{
	lease_law(u, life->id, life->ended == 0 || life->seen < life->ended,
	    "renewed: the end was committed before");
	lease_law(u, life->id, life->expired_term == 0 || life->expired_ms >= life->promised_ms,
	    "early: a lease ends before its time");
}

static void note_lease_written(struct universe *u, const struct model_item *lease)
{
	struct lease_life *life = living(u, lease->lease);
	struct lease_laws *l = &u->leases;

	if (life == NULL) {
		l->lives = model_grow(l->lives, l->life_count, sizeof(*l->lives));
		life = &l->lives[l->life_count++];
		*life =
		    (struct lease_life){ .id = lease->lease, .ttl_ms = lease->ttl_ms, .born = lease->born };
	}
	life->touched = u->now;
	life->promised_ms = lease_laws_fast_ms(u) + (int64_t)model_life_ms(lease);
}

static void note_lease_ended(
    struct universe *u, const struct model_item *lease, const struct proposal *by, bool expired)
{
	struct lease_life *life = living(u, lease->lease);

	story_note(u, NOBODY, "lease %" PRIu64 " ends at %" PRIu64, (uint64_t[6]){ life->id, by->pos.index });
	life->ended = by->pos.index;
	life->expired_term = expired ? by->pos.term : 0;
	life->expired_ms = by->fast_ms;
	check_life(u, life);
	u->deeds.cases[expired ? CASE_LEASE_EXPIRED : CASE_LEASE_REVOKED]++;
	u->deeds.cases[CASE_LEASE_DETACHED] += lease->detaches;
	u->deeds.cases[CASE_LEASE_INHERITED] +=
	    expired && find_proposal(u, 0, MAX(lease->born, u->leases.base))->pos.term != by->pos.term;
	u->deeds.cases[CASE_LEASE_IMAGE] +=
	    expired && node_leading(u) != NULL &&
	    node_leading(u)->window.image_revision > model_at_index(&u->model, lease->born)->revision;
}

/* Returns the entry from which an item's deadline counts, and the time from there. */
static const struct proposal *deadline_origin(struct universe *u, const struct model_item *i, int64_t *ms)
{
	uint64_t index = MAX(i->written, u->leases.base);

	*ms = MAX(0, (int64_t)(i->until_ms - model_at_index(&u->model, index)->time_ms));
	return find_proposal(u, 0, index);
}

static void check_passed(struct universe *u, const struct model_item *i, const struct proposal *by)
{
	int64_t ms;
	const struct proposal *from = deadline_origin(u, i, &ms);

	lease_law(u, i->lease, by->fast_ms - from->fast_ms >= ms, "early: a deadline passes before its time");
	u->deeds.cases[i->kind == ITEM_TTL         ? CASE_TTL_PASSED
		       : i->kind == ITEM_DELAY     ? CASE_DELAY_PASSED
		       : i->kind == ITEM_KEY_DELAY ? CASE_KEY_DELAY_PASSED
						   : CASE_WAIT_PASSED]++;
	u->deeds.cases[CASE_DEADLINE_INHERITED] += from->pos.term != by->pos.term;
}

/* Both times are rounded. */
static void check_log_time(struct universe *u, const struct proposal *by, uint64_t time_ms)
{
	struct lease_laws *l = &u->leases;
	int64_t ahead_ms = (int64_t)time_ms - by->fast_ms;

	lease_law(u, 0, !l->has_written || ahead_ms <= l->ahead_ms + 2, "early: log time leaps ahead");
	l->has_written = true;
	l->ahead_ms = ahead_ms;
}

static struct kv_step first_step_of(const struct model_point *p)
{
	struct reader reader = reader_of(blob_bytes(p->entry));
	struct kv_command command;
	struct kv_step step;
	struct kv_txn txn;

	kv_command_get(&reader, &command);
	reader = reader_of(command.txn);
	kv_txn_get(&reader, &txn);
	reader = reader_of(txn.steps);
	kv_step_get(&reader, &step);
	return step;
}

static void count_step(struct universe *u, const struct model_point *was, const struct kv_step *s)
{
	const struct model_item *lease = model_live_lease(was, s->lease),
				*claim = model_item(was, ITEM_CLAIM, s->lease, s->key);
	uint64_t *cases = u->deeds.cases;

	cases[CASE_END_OUTDATED] +=
	    s->kind == STEP_REVOKE && s->number != 0 && lease != NULL && lease->born > s->number;
	cases[CASE_REFRESH] += s->kind == STEP_REFRESH && model_item(was, ITEM_TTL, 0, s->key) != NULL;
	cases[CASE_SEQUENTIAL] += (s->options & KV_SEQUENTIAL) != 0 && lease != NULL;
	cases[CASE_CLAIM_TAKEN_OVER] += s->kind == STEP_LOCK && claim != NULL && claim->waits;
	cases[CASE_GRANT_CONFIRMED] +=
	    s->kind == STEP_WITHDRAW && s->options == 0 && model_is_unconfirmed(claim, lease);
	if (s->kind == STEP_WITHDRAW && claim != NULL)
		cases[claim->ticket == s->number ? CASE_WITHDRAWN : CASE_TICKET_OUTDATED]++;
}

void lease_laws_on_write(struct universe *u, struct raft_pos pos)
{
	const struct model_point *p = model_last(&u->model), *was = p - 1;
	struct proposal *by = find_proposal(u, pos.term, pos.index);
	struct kv_step step = first_step_of(p);
	bool reaps = step.kind == STEP_EXPIRE || (step.kind == STEP_REVOKE && step.number != 0);

	by->applied = true;
	check_log_time(u, by, p->time_ms);
	count_step(u, was, &step);
	for (size_t k = 0; k < was->item_count; k++) {
		const struct model_item *i = &was->items[k], *is = model_item(p, i->kind, i->lease, i->name);

		if (i->kind == ITEM_LEASE && !i->ended && (is == NULL || is->ended || is->born != i->born)) {
			note_lease_ended(u, i, by, reaps);
			u->deeds.cases[CASE_LEASE_IN_PARTS] += is != NULL && is->ended;
		} else if (reaps && is == NULL && model_has_deadline(i) && i->until_ms < p->time_ms) {
			check_passed(u, i, by);
		}
	}
	for (size_t k = 0; k < p->item_count; k++)
		if (p->items[k].kind == ITEM_LEASE && !p->items[k].ended && p->items[k].written == p->index)
			note_lease_written(u, &p->items[k]);
}

void lease_laws_on_restore(struct universe *u)
{
	const struct model_point *p = model_last(&u->model);

	u->leases.base = p->index;
	add_proposal(u, (struct raft_pos){ 0, p->index }, true);
	for (size_t k = 0; k < p->item_count; k++)
		if (p->items[k].kind == ITEM_LEASE && !p->items[k].ended)
			note_lease_written(u, &p->items[k]);
	u->deeds.cases[CASE_LEASE_RESTORED] += u->leases.life_count;
	u->deeds.cases[CASE_LOCK_RESTORED] += p->changes - p[-1].changes;
}

/* ---- clients ---- */

int64_t lease_laws_left_ms(struct universe *u, uint64_t id)
{
	return living(u, id) == NULL ? 0 : living(u, id)->promised_ms - lease_laws_fast_ms(u);
}

struct sending lease_laws_sending(struct universe *u, const struct node *to, uint64_t id)
{
	const struct model_point *p = model_last(&u->model);
	struct replica_view v = replica_view(to->replica);

	/* The leader rounds twice, and fast time once. */
	return (struct sending){ u->now, lease_laws_fast_ms(u), MAX(u->laws.committed, p->index), p->time_ms,
		v.applied, v.leads && lease_laws_left_ms(u, id) > 3 ? v.term : 0 };
}

void lease_laws_on_renewed(struct universe *u, const struct sending *s, const struct kv_lease *told)
{
	const struct model_item *lease = model_live_lease(model_last(&u->model), told->id);
	struct lease_life *life = NULL;

	for (size_t i = 0; i < u->leases.life_count; i++) {
		struct lease_life *l = &u->leases.lives[i];

		if (l->id != told->id || l->ttl_ms != told->ttl_ms ||
		    (l->ended != 0 && l->ended <= s->committed))
			continue;
		/* The id was granted again meanwhile, and the answer fits both. */
		if (life != NULL)
			return;
		life = l;
	}
	lease_law(u, told->id, life != NULL, "renewed: the end was committed before");
	life->seen = MAX(life->seen, s->committed);
	life->promised_ms = MAX(life->promised_ms, s->fast_ms + (int64_t)told->ttl_ms);
	check_life(u, life);
	if (life->ended == 0 && told->ttl_ms >= KV_LONG_LEASE_MS)
		lease_law(u, told->id, lease->until_ms >= s->log_ms + told->ttl_ms,
		    "bound: a renewal goes beyond it");
	u->deeds.cases[CASE_RENEWAL]++;
}

void lease_laws_on_refused(struct universe *u, const struct sending *s, uint64_t id)
{
	for (size_t i = 0; i < u->leases.life_count; i++) {
		const struct lease_life *l = &u->leases.lives[i];

		if (l->id != id || l->born > s->committed)
			continue;
		lease_law(u, id, l->ended != 0, "renewed: a live lease is said to have ended");
		if (l->ended > s->committed && s->timely_term != 0 && s->timely_term == l->expired_term)
			lease_law(u, id, l->expired_ms >= s->fast_ms + (int64_t)l->ttl_ms,
			    "overtaken: the renewal was there before the end");
	}
	u->deeds.cases[CASE_RENEWAL_REFUSED]++;
}

void lease_laws_on_abandoned(struct universe *u, uint64_t id)
{
	/* A node that takes only a few requests may have no room for the withdrawal. */
	if (living(u, id) == NULL || u->plan.requests_max <= CLIENTS_MAX)
		return;
	living(u, id)->abandoned = u->now;
	u->deeds.cases[CASE_ABANDONED]++;
}

/* ---- lateness ---- */

static bool is_healthy(const struct universe *u, const struct node *n)
{
	struct span ahead = { u->plan.election.ns - u->plan.heartbeat.ns - span_ms(2 * CHECKUP_MS).ns };
	struct replica_view v = replica_view(n->replica);

	return v.term == u->leases.term && v.applied >= u->leases.lasts[1] && !node_relays(n) &&
	       n->replica->disputed == 0 && ms_since(u, n->paused_until) > CHECKUP_MS && !node_is_slow(n) &&
	       raft_confirmed(replica_raft(n->replica), instant_add(node_now(n), ahead));
}

static void check_lease_in_time(struct universe *u, const struct model_item *lease)
{
	const struct lease_life *life = living(u, lease->lease);
	int64_t healthy_ms = ms_since(u, u->leases.healthy_since);
	int64_t late_ms =
	    MIN(healthy_ms, ms_since(u, life->touched)) - slowly_ms(u, (int64_t)model_life_ms(lease));

	lease_law(u, life->id, late_ms <= LATE_MS, "late: a lease outlives its time");
	if (life->abandoned.ns > u->leases.healthy_since.ns)
		lease_law(
		    u, life->id, ms_since(u, life->abandoned) <= LATE_MS, "abandoned: a waiter lives on");
	u->deeds.cases[CASE_LEASE_DUE] += late_ms >= 0 && late_ms < CHECKUP_MS;
}

/* The next part of a lease that has ended is due at once. */
static void check_deadline_in_time(struct universe *u, const struct model_item *i)
{
	int64_t ms, late_ms = u->leases.healthy_ms - deadline_origin(u, i, &ms)->healthy_ms;

	if (i->kind != ITEM_LEASE)
		late_ms -= slowly_ms(u, ms);
	lease_law(u, i->lease, late_ms <= LATE_MS, "late: a deadline is not carried out");
	u->deeds.cases[CASE_DEADLINE_DUE] += late_ms >= 0 && late_ms < CHECKUP_MS;
}

static void on_checkup(struct universe *u, const struct event *e)
{
	const struct model_point *p = model_last(&u->model);
	const struct node *n = node_leading(u);
	struct lease_laws *l = &u->leases;

	(void)e;
	lease_laws_start(u);
	renewal_laws_check(u);
	if (n == NULL || !is_healthy(u, n))
		l->healthy_since = u->now;
	if (n != NULL) {
		l->term = replica_view(n->replica).term;
		l->lasts[1] = l->lasts[0];
		l->lasts[0] = replica_view(n->replica).last;
	}
	if (ms_since(u, l->healthy_since) <= LATE_MS)
		return;
	l->healthy_ms += CHECKUP_MS;
	for (size_t k = 0; k < p->item_count; k++) {
		const struct model_item *i = &p->items[k];

		if (i->kind == ITEM_LEASE && !i->ended)
			check_lease_in_time(u, i);
		else if (i->kind == ITEM_LEASE || model_has_deadline(i))
			check_deadline_in_time(u, i);
	}
}

static const struct event_kind checkup_kind = { "checkup", on_checkup };

void lease_laws_start(struct universe *u)
{
	universe_add(u, span_ms(CHECKUP_MS), &checkup_kind, NOBODY, 0, 0, NULL);
}
