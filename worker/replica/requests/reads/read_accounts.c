#include "worker/replica/requests/reads/read_accounts.h"

#include <stdlib.h>

#include "common/limits/limit.h"

/* This fraction of a share may wait in this process. The rest may wait in the HTTP worker. */
#define HERE_PART 4
/* Answers reach an HTTP worker in order. So while clients compete, a further large one is read only if less than this is on its way. */
#define SHARED_WAY_BYTES ((size_t)256 * 1024)
/* Smaller results may exceed a share by this fraction. */
#define SMALL_PART 4
/* One smaller result may take this fraction of what is left of that excess. */
#define RESULT_PART 64

static struct read_account *find_account(const struct read_accounts *all, uint32_t client, uint64_t remote)
{
	struct read_account *a;

	TAILQ_FOREACH (a, all, entry)
		if (a->remote == remote && (remote != 0 || a->client == client))
			return a;
	return NULL;
}

struct read_account *read_account_of(
    const struct replica *r, struct read_accounts *all, const struct pending *p)
{
	struct read_account *a = find_account(all, p->client, p->remote);

	if (a != NULL)
		return a;
	a = xcalloc(1, sizeof(*a));
	a->client = p->client;
	a->remote = p->remote;
	a->share = r->o.result_bytes;
	a->small_bytes = READ_SMALL_BYTES;
	a->takes_small = a->takes_big = true;
	TAILQ_INSERT_TAIL(all, a, entry);
	return a;
}

struct fair_queue *read_account_queue(struct read_account *a, enum read_queue queue)
{
	if (a->queues[queue] == NULL)
		a->queues[queue] = fair_queue_new();
	return a->queues[queue];
}

static bool has_reads_in(const struct read_account *a, enum read_queue queue)
{
	return a->queues[queue] != NULL && fair_queue_count(a->queues[queue]) > 0;
}

struct pending *read_account_first(const struct read_account *a, enum read_queue queue)
{
	return has_reads_in(a, queue) ? fair_queue_first(a->queues[queue])->owner : NULL;
}

static void free_account(struct read_accounts *all, struct read_account *a)
{
	for (int i = 0; i < QUEUE_COUNT; i++)
		fair_queue_free(a->queues[i]);
	TAILQ_REMOVE(all, a, entry);
	free(a);
}

void read_accounts_forget(struct read_accounts *all, uint32_t client)
{
	struct read_account *a = find_account(all, client, 0);

	if (a != NULL)
		free_account(all, a);
}

void read_accounts_clear(struct read_accounts *all)
{
	struct read_account *a, *next;

	for (a = TAILQ_FIRST(all); a != NULL; a = next) {
		next = TAILQ_NEXT(a, entry);
		free_account(all, a);
	}
}

static bool is_waited_in(const struct read_account *a)
{
	for (int i = 0; i < QUEUE_COUNT; i++)
		if (has_reads_in(a, (enum read_queue)i))
			return true;
	return false;
}

/* For an HTTP worker, `all` includes what that worker still holds for its clients; `here` counts this process only. */
static struct unsent unsent_of(const struct replica *r, const struct read_account *a)
{
	struct unsent u = { 0 };

	if (a->remote != 0)
		u.here = u.all = transport_unsent(r->env.transport, a->remote);
	else if (r->env.unsent != NULL && a->client != CLIENT_SELF)
		r->env.unsent(r->env.arg, a->client, &u);
	return u;
}

static size_t room_for_smaller(const struct read_account *a)
{
	size_t extra = a->share / SMALL_PART, over = a->unsent > a->share ? a->unsent - a->share : 0;

	return over < extra ? extra - over : 0;
}

void read_account_judge(const struct replica *r, struct read_account *a)
{
	struct unsent u = unsent_of(r, a);
	size_t all = a->share, here = a->share / HERE_PART;

	if (!a->takes_small)
		a->lacked_small = r->now;
	if (!a->takes_big)
		a->lacked_big = r->now;
	a->unsent = u.all;
	result_holders_settle(&a->holders, u.all);
	a->takes_big = u.all < all && u.here < here;
	a->is_crowded = a->remote == 0 && u.here >= SHARED_WAY_BYTES &&
			flow_accounts_are_uneven(&r->pendings->accounts, r->now);
	/* Results that wait in this process leave it whether or not the clients read. */
	a->takes_small = u.here < here + here / SMALL_PART;
	a->small_bytes = room_for_smaller(a) / RESULT_PART;
	if (a->small_bytes < READ_SMALL_BYTES)
		a->small_bytes = READ_SMALL_BYTES;
}

static bool is_account_used(const struct replica *r, const struct read_account *a)
{
	return is_waited_in(a) || unsent_of(r, a).all > 0;
}

void read_accounts_judge(const struct replica *r, struct read_accounts *all)
{
	struct read_account *a, *next;
	size_t count = 0;

	TAILQ_FOREACH (a, all, entry)
		count += is_account_used(r, a);
	for (a = TAILQ_FIRST(all); a != NULL; a = next) {
		next = TAILQ_NEXT(a, entry);
		a->share = r->o.result_bytes / (count > 0 ? count : 1);
		read_account_judge(r, a);
		/* Accounts of HTTP workers stay until read_accounts_forget(). */
		if (a->remote != 0 && !is_account_used(r, a))
			free_account(all, a);
	}
}

bool read_account_spares(const struct read_account *a, uint64_t flow)
{
	const struct limit_use use = { a->share, a->unsent, result_holders_bytes(&a->holders, flow) };

	return a->takes_small && a->holders.bytes >= a->share / 2 && limit_spares(LIMIT_RESULT_BYTES, use, 1);
}

bool read_account_is_full(const struct read_account *a)
{
	return a->unsent >= a->share;
}

bool read_account_is_overdrawn(const struct read_account *a)
{
	return room_for_smaller(a) == 0;
}
