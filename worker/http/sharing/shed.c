#include "worker/http/sharing/shed.h"

/* A client that has taken nothing for this long has stopped reading. */
#define STOPPED_MS 3000
/* A client whose output has not been empty for this long is slow, even if it reads. */
#define SLOW_MS 1000

/* A client is heavy if it holds more than this part of a limit. Among many small clients none gives way to a newcomer. */
#define HEAVY_PART 16

void shed_connections(struct server_core *s, const struct source *source)
{
	while (s->connections.total >= s->options.connections_max) {
		const struct requester *own = requester_find(s->requesters, source);
		const struct share *largest = shares_largest(&s->connections);
		size_t wanted = 1 + (own != NULL ? own->connections.amount : 0);
		struct connection *c;

		if (largest == NULL || largest->amount <= s->options.connections_max / HEAVY_PART ||
		    largest->amount <= 2 * wanted)
			return;
		c = (struct connection *)((char *)share_newest(largest) - offsetof(struct connection, place));
		shares_set(&s->connections, NULL, &c->place, 0);
		s->displaced++;
		c->ops->drop(c);
	}
}

static struct charge *charge_of_holding(struct holding *h)
{
	return (struct charge *)((char *)h - offsetof(struct charge, backlog));
}

static bool is_ago(const struct server_core *s, struct instant then, int64_t ms)
{
	return instant_passed(instant_add(then, span_ms(ms)), loop_now(s->loop));
}

/* Returns the largest share if that is heavy, and if another client has an endless exchange that it could hold up. */
static const struct share *find_heavy_backlog(const struct server_core *s, size_t bytes_max)
{
	const struct share *largest = shares_largest(&s->backlog);
	struct holding *oldest = share_oldest(largest);

	if (largest->amount <= bytes_max / HEAVY_PART || oldest == share_newest(largest))
		return NULL;
	return s->endless > charge_of_holding(oldest)->requester->endless ? largest : NULL;
}

/* Returns NULL if nobody has to go yet. */
static struct charge *choose_backlog(const struct server_core *s, size_t bytes_max)
{
	const struct share *heavy = find_heavy_backlog(s, bytes_max);
	struct charge *stalest = TAILQ_FIRST(&s->backlogged);

	if (is_ago(s, stalest->backlog_moved, STOPPED_MS) &&
	    (heavy == NULL || stalest->backlog.share == heavy))
		return stalest;
	/* Without a heavy client, one that reads stays. It would come back for the same event, and push out another one. */
	if (heavy == NULL)
		return NULL;
	/* The newest goes, so that the older ones get to their end. */
	if (s->backlog.total > server_backlog_overdraft(bytes_max) ||
	    is_ago(s, charge_of_holding(share_oldest(heavy))->backlog_begun, SLOW_MS))
		return charge_of_holding(share_newest(heavy));
	return NULL;
}

void shed_backlog(struct server_core *s, size_t bytes_max)
{
	struct charge *c;

	while (s->backlog.total > bytes_max && (c = choose_backlog(s, bytes_max)) != NULL)
		c->shed(c);
}
