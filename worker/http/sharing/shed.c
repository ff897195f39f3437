#include "worker/http/sharing/shed.h"

/* A client that has taken nothing for this long has stopped reading. */
#define STOPPED_MS 3000
/* A client whose output has not been empty for this long is slow, even if it reads. */
#define SLOW_MS 1000

/* Returns the client that holds most of a limit, if it must give way; otherwise NULL. */
static struct account *find_displaced(
    const struct server_core *s, enum limit which, size_t size, size_t rival)
{
	struct account *a = accounts_largest(&s->accounts, which);

	return a != NULL && limit_displaces(which, size, a->shares[which].amount, rival) ? a : NULL;
}

void shed_connections(struct server_core *s, const struct source *source)
{
	while (s->accounts.totals[LIMIT_CONNECTIONS] >= s->options.connections_max) {
		const struct account *own = account_find(&s->accounts, account_key_of(source));
		size_t wanted = 1 + (own != NULL ? own->shares[LIMIT_CONNECTIONS].amount : 0);
		/* Clients with similar numbers must not push each other out. */
		struct account *heavy =
		    find_displaced(s, LIMIT_CONNECTIONS, s->options.connections_max, 2 * wanted);
		struct connection *c;

		if (heavy == NULL)
			return;
		c = account_newest(heavy, LIMIT_CONNECTIONS);
		account_hold(&s->accounts, heavy, LIMIT_CONNECTIONS, &c->seat, 0);
		s->displaced++;
		core_log_cut(s, heavy, LIMIT_CONNECTIONS);
		c->ops->drop(c);
	}
}

static bool is_ago(const struct server_core *s, struct instant then, int64_t ms)
{
	return instant_passed(instant_add(then, span_ms(ms)), loop_now(s->loop));
}

/* A client gives way only if it keeps a watcher, and if another client has an endless exchange that it could hold up. */
static const struct account *find_heavy_backlog(const struct server_core *s, size_t bytes_max)
{
	const struct account *a = find_displaced(s, LIMIT_WATCH_MEMORY, bytes_max, 0);

	if (a == NULL || account_oldest(a, LIMIT_WATCH_MEMORY) == account_newest(a, LIMIT_WATCH_MEMORY))
		return NULL;
	return s->endless > a->endless ? a : NULL;
}

/* Returns NULL if nobody has to go yet. */
static struct charge *choose_backlog(const struct server_core *s, size_t bytes_max)
{
	const struct account *heavy = find_heavy_backlog(s, bytes_max);
	struct charge *stalest = TAILQ_FIRST(&s->backlogged), *oldest;

	if (is_ago(s, stalest->backlog_moved, STOPPED_MS) && (heavy == NULL || stalest->account == heavy))
		return stalest;
	/* Without a heavy client, one that reads stays. It would come back for the same event, and push out another one. */
	if (heavy == NULL)
		return NULL;
	oldest = account_oldest(heavy, LIMIT_WATCH_MEMORY);
	/* The newest goes, so that the older ones get to their end. */
	if (s->accounts.totals[LIMIT_WATCH_MEMORY] > limit_ceiling(LIMIT_WATCH_MEMORY, bytes_max) ||
	    is_ago(s, oldest->backlog_begun, SLOW_MS))
		return account_newest(heavy, LIMIT_WATCH_MEMORY);
	return NULL;
}

void shed_backlog(struct server_core *s, size_t bytes_max)
{
	struct charge *c;

	while (s->accounts.totals[LIMIT_WATCH_MEMORY] > bytes_max &&
	       (c = choose_backlog(s, bytes_max)) != NULL) {
		core_log_cut(s, c->account, LIMIT_WATCH_MEMORY);
		c->shed(c);
	}
}
