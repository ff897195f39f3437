#include "worker/replica/requests/watches/watch_group.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* Beside other watches, a read takes this fraction of the credit that is left, but not less than the bytes below. */
#define READ_PART 4
#define READ_BYTES_LEAST 4096

struct watch_group {
	struct answer_stream stream; /* has the credit, and sends nothing */
	struct watch_groups *all;
	size_t members;
	int64_t reserved;
	bool named, ready; /* it is in those lists */
	TAILQ_HEAD(member_queue, group_member) queue;
	LIST_ENTRY(watch_group) in_named;
	TAILQ_ENTRY(watch_group) in_ready;
};

/* --- turns --- */

static void set_group_ready(struct watch_group *g, bool ready)
{
	if (ready && !g->ready)
		TAILQ_INSERT_TAIL(&g->all->ready, g, in_ready);
	else if (!ready && g->ready)
		TAILQ_REMOVE(&g->all->ready, g, in_ready);
	g->ready = ready;
}

static bool can_serve_a_member(const struct watch_group *g)
{
	return !TAILQ_EMPTY(&g->queue) && g->stream.credit > g->reserved;
}

static void update_group(struct watch_group *g)
{
	set_group_ready(g, can_serve_a_member(g));
}

void watch_group_set_waiting(struct group_member *m, bool waits)
{
	if (waits && !m->waits)
		TAILQ_INSERT_TAIL(&m->group->queue, m, in_queue);
	else if (!waits && m->waits)
		TAILQ_REMOVE(&m->group->queue, m, in_queue);
	m->waits = waits;
	update_group(m->group);
}

struct group_member *watch_groups_next(struct watch_groups *all, bool newest)
{
	while (!TAILQ_EMPTY(&all->ready)) {
		struct watch_group *g =
		    newest ? TAILQ_LAST(&all->ready, ready_groups) : TAILQ_FIRST(&all->ready);

		set_group_ready(g, false);
		/* Live watches may have spent the credit since. */
		if (can_serve_a_member(g)) {
			struct group_member *m =
			    newest ? TAILQ_LAST(&g->queue, member_queue) : TAILQ_FIRST(&g->queue);

			watch_group_set_waiting(m, false);
			return m;
		}
	}
	return NULL;
}

/* --- credit --- */

uint32_t watch_group_credit(const struct group_member *m)
{
	return (uint32_t)MIN(MAX(m->group->stream.credit, 0), UINT32_MAX);
}

bool watch_group_affords(const struct group_member *m, size_t bytes)
{
	return m->group->members > 1 || bytes <= watch_group_credit(m);
}

uint32_t watch_group_reserve(struct group_member *m, uint32_t most)
{
	struct watch_group *g = m->group;
	int64_t bytes = g->stream.credit - g->reserved;

	if (g->members > 1)
		bytes = MIN(bytes, MAX(bytes / READ_PART, READ_BYTES_LEAST));
	m->reserved = (uint32_t)MIN(bytes, most);
	g->reserved += m->reserved;
	update_group(g);
	return m->reserved;
}

void watch_group_release(struct group_member *m)
{
	m->group->reserved -= m->reserved;
	m->reserved = 0;
	update_group(m->group);
}

static void on_group_credit(struct replica *r, struct answer_stream *s)
{
	(void)r;
	s->busy = false;
	update_group((struct watch_group *)s);
}

/* --- beginning and end --- */

static void free_group_if_unused(struct watch_group *g)
{
	if (g->members == 0 && !g->named)
		free(g);
}

static void drop_group_name(struct watch_group *g)
{
	LIST_REMOVE(g, in_named);
	g->all->named_count--;
	g->named = g->stream.begun = false;
	free_group_if_unused(g);
}

static void on_group_cancelled(struct replica *r, struct answer_stream *s)
{
	(void)r;
	drop_group_name((struct watch_group *)s);
}

static const struct answer_stream_kind group_stream = { on_group_credit, on_group_cancelled };

static struct watch_group *new_group(
    struct replica *r, struct watch_groups *all, uint32_t client, uint64_t id)
{
	struct watch_group *g = xcalloc(1, sizeof(*g));

	g->all = all;
	TAILQ_INIT(&g->queue);
	if ((g->named = id != 0)) {
		answer_stream_open(r, &g->stream, &group_stream, client, id);
		LIST_INSERT_HEAD(&all->named, g, in_named);
		all->named_count++;
	}
	g->stream.kind = &group_stream;
	g->stream.begun = true;
	return g;
}

void watch_group_join(
    struct replica *r, struct watch_groups *all, struct group_member *m, struct answer_stream *s, uint64_t id)
{
	const uint32_t client = (uint32_t)s->key[0];
	struct answer_stream *found = id != 0 ? answer_streams_find(r, client, id) : NULL;
	struct watch_group *g = found != NULL ? (struct watch_group *)found : new_group(r, all, client, id);

	assert(g->stream.kind == &group_stream);
	*m = (struct group_member){ .group = g };
	g->members++;
	s->payer = &g->stream;
}

void watch_group_leave(struct group_member *m)
{
	watch_group_release(m);
	watch_group_set_waiting(m, false);
	m->group->members--;
	free_group_if_unused(m->group);
}

void watch_groups_init(struct watch_groups *all)
{
	LIST_INIT(&all->named);
	TAILQ_INIT(&all->ready);
}

void watch_groups_fini(struct watch_groups *all)
{
	for (struct watch_group *g = LIST_FIRST(&all->named), *next; g != NULL; g = next) {
		next = LIST_NEXT(g, in_named);
		drop_group_name(g);
	}
}
