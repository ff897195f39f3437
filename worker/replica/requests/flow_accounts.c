#include "worker/replica/requests/flow_accounts.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/net/flow.h"
#include "worker/replica/requests/writes/write_cost.h"

#define COMPARE_MS 100
#define FADE_PART 8 /* of a peak, at each comparison */
#define UNEVEN_TIMES 4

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

/* On the leader, a write of this node is among the requests and in the pipeline at once. */
static uint64_t load_us_of(const struct flow_account *a)
{
	return MAX(write_cost_of_sizes(a->requests, a->bytes), a->piped_us) +
	       write_cost_of_sizes(a->forwarded, a->forwarded_bytes);
}

static void compare_accounts(struct flow_accounts *all, struct instant now)
{
	uint64_t heaviest_us = 0;

	all->compare_at = instant_add(now, span_ms(COMPARE_MS));
	all->lightest_us = UINT64_MAX;
	for (struct flow_account *a = all->by_flow; a != NULL; a = a->hh.next) {
		if (instant_passed(a->active_until, now))
			continue;
		a->peak_us = MAX(a->peak_us - a->peak_us / FADE_PART, load_us_of(a));
		all->lightest_us = MIN(all->lightest_us, a->peak_us);
		heaviest_us = MAX(heaviest_us, a->peak_us);
	}
	all->is_uneven = heaviest_us / UNEVEN_TIMES > all->lightest_us;
}

void flow_accounts_note(struct flow_accounts *all, struct flow_account *a, struct instant now)
{
	bool is_new = instant_passed(a->active_until, now);

	if (a->flow == FLOW_NONE)
		return;
	if (a->flow != all->latest)
		all->others_until = all->latest_until;
	all->latest = a->flow;
	all->latest_until = a->active_until = instant_add(now, span_ms(FLOW_ACTIVE_MS));
	a->peak_us = MAX(is_new ? 0 : a->peak_us, load_us_of(a));
	if (instant_passed(all->compare_at, now))
		compare_accounts(all, now);
	/* A newcomer may be modest, and a flood must not have its way until the next comparison. */
	if (is_new)
		all->lightest_us = MIN(all->lightest_us, a->peak_us);
	all->is_uneven |= is_new || a->peak_us / UNEVEN_TIMES > all->lightest_us;
}

bool flow_accounts_compete(const struct flow_accounts *all, struct instant now)
{
	return now.ns < all->others_until.ns;
}

bool flow_accounts_are_uneven(const struct flow_accounts *all, struct instant now)
{
	return all->is_uneven && flow_accounts_compete(all, now);
}
