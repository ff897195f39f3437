#include "worker/replica/requests/watches/watch_group.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/soft_assert.h"

/* Beside other watches, a read takes this fraction of the credit that is left, but not less than the bytes below. */
#define READ_PART 4
#define READ_BYTES_LEAST 4096

struct watch_group {
	struct answer_stream
	    *payer; /* has the credit: the stream of its name, or else that of its only member */
	struct watch_groups *all;
	int64_t reserved;
	uint32_t members;
	bool ready; /* it is in that list */
	TAILQ_HEAD(member_queue, group_member) queue;
	TAILQ_ENTRY(watch_group) in_ready;
};

struct named_group {
	struct answer_stream stream; /* sends nothing; closed when the client has cancelled it */
	struct watch_group group;
	LIST_ENTRY(named_group) in_named;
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
	return !TAILQ_EMPTY(&g->queue) && g->payer->credit > g->reserved;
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
	return (uint32_t)MIN(MAX(m->group->payer->credit, 0), UINT32_MAX);
}

bool watch_group_affords(const struct group_member *m, size_t bytes)
{
	return m->group->members > 1 || bytes <= watch_group_credit(m);
}

uint32_t watch_group_reserve(struct group_member *m, uint32_t most)
{
	struct watch_group *g = m->group;
	int64_t bytes = g->payer->credit - g->reserved;

	soft_assert(m->reserved == 0 && bytes > 0);
	if (g->members > 1)
		bytes = MIN(bytes, MAX(bytes / READ_PART, READ_BYTES_LEAST));
	m->reserved = (uint32_t)MIN(bytes, most);
	g->reserved += m->reserved;
	update_group(g);
	return m->reserved;
}

void watch_group_release(struct group_member *m)
{
	soft_assert(m->group->reserved >= m->reserved);
	m->group->reserved -= m->reserved;
	m->reserved = 0;
	update_group(m->group);
}

void watch_group_note_credit(struct group_member *m)
{
	m->group->payer->busy = false;
	update_group(m->group);
}

static void on_group_credit(struct replica *r, struct answer_stream *s)
{
	(void)r;
	s->busy = false;
	update_group(&((struct named_group *)s)->group);
}

/* --- beginning and end --- */

static void drop_group_name(struct named_group *named)
{
	LIST_REMOVE(named, in_named);
	named->group.all->named_count--;
	named->stream.begun = false;
	if (named->group.members == 0)
		free(named);
}

static void on_group_cancelled(struct replica *r, struct answer_stream *s)
{
	(void)r;
	drop_group_name((struct named_group *)s);
}

static const struct answer_stream_kind group_stream = { on_group_credit, on_group_cancelled };

static struct watch_group *init_group(
    struct watch_group *g, struct watch_groups *all, struct answer_stream *payer)
{
	*g = (struct watch_group){ .payer = payer, .all = all };
	TAILQ_INIT(&g->queue);
	return g;
}

static struct watch_group *find_named_group(
    struct replica *r, struct watch_groups *all, uint32_t client, uint64_t id)
{
	struct named_group *named = (struct named_group *)answer_streams_find(r, client, id);

	if (named != NULL) {
		assert(named->stream.kind == &group_stream);
		return &named->group;
	}
	named = xcalloc(1, sizeof(*named));
	answer_stream_open(r, &named->stream, &group_stream, client, id);
	named->stream.begun = true;
	LIST_INSERT_HEAD(&all->named, named, in_named);
	all->named_count++;
	return init_group(&named->group, all, &named->stream);
}

void watch_group_join(
    struct replica *r, struct watch_groups *all, struct group_member *m, struct answer_stream *s, uint64_t id)
{
	struct watch_group *g = id != 0 ? find_named_group(r, all, (uint32_t)s->key[0], id)
					: init_group(xmalloc(sizeof(*g)), all, s);

	*m = (struct group_member){ .group = g, .is_alone = id == 0 };
	g->members++;
	s->payer = g->payer;
}

void watch_group_leave(struct group_member *m)
{
	struct watch_group *g = m->group;

	watch_group_release(m);
	watch_group_set_waiting(m, false);
	if (m->is_alone)
		free(g);
	else if (--g->members == 0 && !g->payer->begun)
		free((struct named_group *)g->payer);
}

void watch_groups_init(struct watch_groups *all)
{
	LIST_INIT(&all->named);
	TAILQ_INIT(&all->ready);
}

void watch_groups_fini(struct watch_groups *all)
{
	soft_assert(TAILQ_EMPTY(&all->ready));
	for (struct named_group *g = LIST_FIRST(&all->named), *next; g != NULL; g = next) {
		next = LIST_NEXT(g, in_named);
		drop_group_name(g);
	}
}
