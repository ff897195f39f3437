#include "worker/replica/requests/flow_accounts.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/net/flow.h"

#define MODEST_PART 64
#define EXCESS_PART 8

void flow_accounts_init(struct flow_accounts *all)
{
	*all = (struct flow_accounts){ 0 };
	TAILQ_INIT(&all->idle);
}

void flow_accounts_fini(struct flow_accounts *all)
{
	struct flow_account *a = all->by_flow, *next;

	HASH_CLEAR(hh, all->by_flow);
	for (; a != NULL; a = next) {
		next = a->hh.next;
		free(a);
	}
}

static void end_idling(struct flow_accounts *all, struct flow_account *a)
{
	TAILQ_REMOVE(&all->idle, a, in_idle);
	all->idle_count--;
}

struct flow_account *flow_account_ref(struct flow_accounts *all, uint64_t flow)
{
	struct flow_account *a = all->recent;

	if (a == NULL || a->flow != flow)
		HASH_FIND(hh, all->by_flow, &flow, sizeof(flow), a);
	if (a == NULL) {
		a = xcalloc(1, sizeof(*a));
		a->flow = flow;
		HASH_ADD(hh, all->by_flow, flow, sizeof(a->flow), a);
	} else if (a->references == 0) {
		end_idling(all, a);
	}
	a->references++;
	all->recent = a;
	return a;
}

void flow_account_unref(struct flow_accounts *all, struct flow_account *a)
{
	struct flow_account *oldest;

	if (--a->references > 0)
		return;
	TAILQ_INSERT_TAIL(&all->idle, a, in_idle);
	if (++all->idle_count <= FLOW_ACCOUNTS_IDLE_MAX)
		return;
	oldest = TAILQ_FIRST(&all->idle);
	end_idling(all, oldest);
	HASH_DEL(all->by_flow, oldest);
	all->recent = NULL;
	free(oldest);
}

void flow_accounts_note(struct flow_accounts *all, uint64_t flow, struct instant now)
{
	if (flow == FLOW_NONE)
		return;
	if (flow != all->latest)
		all->others_until = all->latest_until;
	all->latest = flow;
	all->latest_until = instant_add(now, span_ms(FLOW_ACTIVE_MS));
}

bool flow_accounts_compete(const struct flow_accounts *all, struct instant now)
{
	return now.ns < all->others_until.ns;
}

bool limit_admits(struct limit_use use, uint64_t more)
{
	if (use.by_all + more <= use.limit)
		return true;
	return use.by_flow < howmany(use.limit, MODEST_PART) &&
	       use.by_all + more <= use.limit + howmany(use.limit, EXCESS_PART);
}
