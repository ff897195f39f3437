#include "worker/replica/requests/reads/read_queues.h"

#include <stdio.h>

#include "worker/replica/requests/answer.h"

/* Big reads are tried out of turn when the first has waited this long. */
#define TRIAL_MS 100
/* What a read costs when it leaves its queue. Its work is charged when that is known. */
#define TURN_US 1

void read_queues_init(struct replica *r)
{
	r->read_accounts = xmalloc(sizeof(*r->read_accounts));
	TAILQ_INIT(r->read_accounts);
}

void read_queues_fini(struct replica *r)
{
	read_accounts_clear(r->read_accounts);
}

void read_queues_forget(struct replica *r, uint32_t client)
{
	read_accounts_forget(r->read_accounts, client);
}

struct read_account *read_queues_account(struct replica *r, const struct pending *p)
{
	return read_account_of(r, r->read_accounts, p);
}

void read_queues_add(struct replica *r, struct pending *p, enum read_queue queue, bool first)
{
	p->queue = queue;
	p->queued_at = r->now;
	p->turn.cost = TURN_US;
	pending_queue(
	    r->pendings, p, STAGE_QUEUED, read_account_queue(read_queues_account(r, p), queue), first);
}

void read_queues_defer(struct replica *r, struct pending *p, enum read_queue queue)
{
	const struct pending *first = read_account_first(read_queues_account(r, p), queue);

	read_queues_add(r, p, queue, first != NULL && p->begun.ns < first->begun.ns);
	p->big = true;
}

/* A read waits for room for as long as its account lacks that, and then for its turn. Returns the limit that has held it last. */
static enum limit note_wait_of_read(struct replica *r, struct pending *p)
{
	const struct read_account *a = read_queues_account(r, p);
	const bool takes = p->big ? a->takes_big : a->takes_small;
	const struct instant lacked = !takes ? r->now : p->big ? a->lacked_big : a->lacked_small;
	const struct instant roomy = lacked.ns > p->queued_at.ns ? lacked : p->queued_at;

	waits_add(&p->waits, LIMIT_RESULT_BYTES, instant_between(p->queued_at, roomy));
	waits_add(&p->waits, LIMIT_READ_TURN, instant_between(roomy, r->now));
	return takes ? LIMIT_READ_TURN : LIMIT_RESULT_BYTES;
}

void read_queues_take(struct replica *r, struct pending *p)
{
	fair_queue_take(p->queued_in, &p->turn);
	if (p->queued_at.ns == r->now.ns)
		return;
	metric_observe_span(r->metrics->read_turn_seconds, instant_between(p->queued_at, r->now));
	note_wait_of_read(r, p);
}

void read_queues_charge(struct replica *r, struct pending *p, uint32_t work_us)
{
	struct read_account *a;

	p->work_us += work_us;
	/* Even a charge of nothing would cost the client its place. */
	if (work_us == 0 || !flow_accounts_compete(&r->pendings->accounts, r->now))
		return;
	a = read_queues_account(r, p);
	fair_queue_charge(read_account_queue(a, (enum read_queue)p->queue), p->flow, work_us);
	/* These two queues compete for the same jobs. */
	if (p->queue == QUEUE_BIG || p->queue == QUEUE_LARGE)
		fair_queue_charge(
		    read_account_queue(a, p->queue == QUEUE_BIG ? QUEUE_LARGE : QUEUE_BIG), p->flow, work_us);
}

uint64_t read_queues_debt_us(const struct pending *p)
{
	return fair_queue_debt(p->queued_in, &p->turn);
}

struct pending *read_queues_first_of(const struct read_account *a, enum read_queue big, enum read_queue large)
{
	struct pending *b = read_account_first(a, big), *l = read_account_first(a, large);

	if (b == NULL || l == NULL)
		return b != NULL ? b : l;
	if (b->flow != l->flow && read_queues_debt_us(b) != read_queues_debt_us(l))
		return read_queues_debt_us(b) < read_queues_debt_us(l) ? b : l;
	return b->begun.ns < l->begun.ns ? b : l;
}

/* Only holders are not spared, so one more look than there are holders is enough. */
struct pending *read_queues_first_spared(const struct read_account *a, enum read_queue queue)
{
	const struct fair_item *turn = a->queues[queue] != NULL ? fair_queue_first(a->queues[queue]) : NULL;

	for (size_t i = 0; turn != NULL && i <= a->holders.count; i++, turn = fair_queue_skip(turn)) {
		struct pending *p = turn->owner;

		if (read_account_spares(a, p->flow))
			return p;
	}
	return NULL;
}

/* The newest read of a client goes first, because a crowd that came earlier may take seconds to try. */
struct pending *read_queues_trial(
    const struct replica *r, const struct read_account *a, enum read_queue big, enum read_queue large)
{
	const struct pending *b = read_account_first(a, big), *l = read_account_first(a, large);
	struct instant since;

	if (b == NULL || !a->takes_small)
		return NULL;
	since = l != NULL ? instant_least(b->begun, l->begun) : b->begun;
	/* Another client's results may have taken the room. */
	if (read_account_is_full(a) || instant_passed(instant_add(since, span_ms(TRIAL_MS)), r->now) ||
	    (!a->takes_big && flow_accounts_compete(&r->pendings->accounts, r->now)))
		return fair_queue_newest(a->queues[big], b->flow)->owner;
	return NULL;
}

struct pending *read_queues_next(struct replica *r, read_choice *choose)
{
	struct read_account *a;

	TAILQ_FOREACH (a, r->read_accounts, entry) {
		struct pending *p = choose(r, a);

		if (p == NULL)
			continue;
		/* The account goes to the end of the round. */
		TAILQ_REMOVE(r->read_accounts, a, entry);
		TAILQ_INSERT_TAIL(r->read_accounts, a, entry);
		return p;
	}
	return NULL;
}

void read_queues_begin_round(struct replica *r, read_choice *choose)
{
	struct read_account *a, *first = NULL;
	uint64_t earliest = UINT64_MAX;

	TAILQ_FOREACH (a, r->read_accounts, entry) {
		const struct pending *p = choose(r, a);

		if (p != NULL && a->served[p->queue] < earliest) {
			earliest = a->served[p->queue];
			first = a;
		}
	}
	if (first == NULL)
		return;
	TAILQ_REMOVE(r->read_accounts, first, entry);
	TAILQ_INSERT_HEAD(r->read_accounts, first, entry);
}

void read_queues_refuse(struct replica *r, struct pending *p)
{
	const struct read_account *a = read_queues_account(r, p);
	const enum limit which = note_wait_of_read(r, p);
	char text[256];

	if (which == LIMIT_READ_TURN)
		snprintf(text, sizeof(text),
		    "this read waited too long behind other large reads; together they may use %llu bytes "
		    "([limits] result_bytes); repeat it later",
		    (unsigned long long)r->o.result_bytes);
	else
		snprintf(text, sizeof(text),
		    "clients have not yet received earlier results of %zu bytes, and the limit for all is "
		    "%llu ([limits] result_bytes); repeat it later",
		    a->unsent, (unsigned long long)r->o.result_bytes);
	answer_refusal(r, p, which, ERR_BUSY, text);
}
