#include "worker/replica/requests/read_queues.h"

#include <stdio.h>
#include <stdlib.h>

#include "worker/replica/requests/answer.h"

/* Big reads are tried out of turn when the first has waited this long. */
#define TRIAL_MS 100

void read_queues_init(struct replica *r)
{
	r->read_accounts = xmalloc(sizeof(*r->read_accounts));
	TAILQ_INIT(r->read_accounts);
}

void read_queues_fini(struct replica *r)
{
	read_accounts_clear(r->read_accounts);
	free(r->read_accounts);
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
	struct pending_list *q = &read_queues_account(r, p)->queues[queue];

	pending_move(r->pendings, p, STAGE_QUEUED);
	p->queued_in = q;
	if (first)
		TAILQ_INSERT_HEAD(q, p, in_queue);
	else
		TAILQ_INSERT_TAIL(q, p, in_queue);
}

void read_queues_defer(struct replica *r, struct pending *p, enum read_queue queue)
{
	const struct pending *first = TAILQ_FIRST(&read_queues_account(r, p)->queues[queue]);

	read_queues_add(r, p, queue, first != NULL && p->begun.ns < first->begun.ns);
	p->big = true;
}

struct pending *read_queues_oldest(const struct read_account *a, enum read_queue big, enum read_queue large)
{
	struct pending *b = TAILQ_FIRST(&a->queues[big]), *l = TAILQ_FIRST(&a->queues[large]);

	return l == NULL || (b != NULL && b->begun.ns < l->begun.ns) ? b : l;
}

/* The newest goes first, because a crowd that came earlier may take seconds to try. */
struct pending *read_queues_trial(
    const struct replica *r, const struct read_account *a, enum read_queue big, enum read_queue large)
{
	const struct pending *oldest = read_queues_oldest(a, big, large);

	if (oldest == NULL || !a->takes_small ||
	    !(read_account_is_full(a) ||
		instant_passed(instant_add(oldest->begun, span_ms(TRIAL_MS)), r->now)))
		return NULL;
	return TAILQ_LAST(&a->queues[big], pending_list);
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

void read_queues_refuse(struct replica *r, struct pending *p)
{
	const struct read_account *a = read_queues_account(r, p);
	bool takes = p->big ? a->takes_big : a->takes_small;
	char text[256];

	if (takes)
		snprintf(text, sizeof(text),
		    "this read waited too long behind other large reads; together they may use %llu bytes "
		    "([limits] result_bytes); repeat it later",
		    (unsigned long long)r->o.result_bytes);
	else
		snprintf(text, sizeof(text),
		    "clients have not yet received earlier results of %zu bytes, and the limit for all is "
		    "%llu ([limits] result_bytes); repeat it later",
		    a->unsent, (unsigned long long)r->o.result_bytes);
	answer_error(r, p, ERR_BUSY, APPLIED_NO, text);
}
