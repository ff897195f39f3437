#define _GNU_SOURCE /* qsort_r */
#include "worker/consensus/clients/ranking.h"

#include <sys/param.h>
#include <uthash.h>

/* The figures by which subjects are ranked. */
enum figure { REQUESTS, BYTES, WORK, HELD, FIGURES };

struct ranked {
	UT_hash_handle hh;
	struct hot_item cost; /* its subject points to `subject` */
	/* A credit is its figure, less what thinning has taken. A subject without any credit is dropped. */
	uint64_t credits[FIGURES];
	uint8_t subject[];
};

struct ranking_order {
	enum figure by;
	bool of_credits;
};

static uint64_t figure_of(const struct hot_item *cost, enum figure figure)
{
	const uint64_t figures[FIGURES] = { cost->requests, cost->bytes, cost->work_us, cost->held_bytes };

	return figures[figure];
}

static int higher_figure_first(const void *left, const void *right, void *arg)
{
	const struct ranking_order *o = arg;
	const struct ranked *l = *(struct ranked *const *)left, *r = *(struct ranked *const *)right;
	uint64_t a = o->of_credits ? l->credits[o->by] : figure_of(&l->cost, o->by),
		 b = o->of_credits ? r->credits[o->by] : figure_of(&r->cost, o->by);

	return (a < b) - (a > b);
}

static size_t sort_ranked(
    const struct ranking *r, struct ranking_order order, struct ranked *all[RANKING_SUBJECTS_MAX])
{
	size_t count = 0;

	for (struct ranked *s = r->subjects; s != NULL; s = s->hh.next)
		all[count++] = s;
	qsort_r(all, count, sizeof(*all), higher_figure_first, &order);
	return count;
}

/* So few subjects keep some of each credit that a fifth of all are left with none. */
static void lower_credits(struct ranking *r, enum figure credit)
{
	struct ranked *all[RANKING_SUBJECTS_MAX];
	size_t count = sort_ranked(r, (struct ranking_order){ credit, true }, all);
	size_t kept = count / (FIGURES + 1);
	uint64_t cut = all[kept]->credits[credit];

	for (size_t i = 0; i < count; i++)
		all[i]->credits[credit] = i < kept ? all[i]->credits[credit] - cut : 0;
}

static void drop_ranked(struct ranking *r, struct ranked *s)
{
	HASH_DEL(r->subjects, s);
	free(s);
}

static void thin_ranking(struct ranking *r)
{
	struct ranked *s, *next;

	r->thinned = true;
	for (enum figure f = 0; f < FIGURES; f++)
		lower_credits(r, f);
	HASH_ITER (hh, r->subjects, s, next)
		if ((s->credits[REQUESTS] | s->credits[BYTES] | s->credits[WORK] | s->credits[HELD]) == 0)
			drop_ranked(r, s);
}

static void add_hot_cost(struct hot_item *to, const struct hot_item *cost)
{
	to->requests += cost->requests;
	to->bytes += cost->bytes;
	to->work_us += cost->work_us;
	to->answers += cost->answers;
	to->wait_us += cost->wait_us;
	to->held_bytes += cost->held_bytes;
	if (cost->wait_max_us > to->wait_max_us)
		to->wait_max_us = cost->wait_max_us;
}

void ranking_add(struct ranking *r, const struct hot_item *cost)
{
	const struct bytes subject = cost->subject;
	struct ranked *s;

	HASH_FIND(hh, r->subjects, subject.data, (unsigned)subject.size, s);
	if (s == NULL) {
		if (HASH_COUNT(r->subjects) == RANKING_SUBJECTS_MAX)
			thin_ranking(r);
		s = xcalloc(1, sizeof(*s) + subject.size);
		memcpy(s->subject, subject.data, subject.size);
		s->cost.subject = bytes_of(s->subject, subject.size);
		HASH_ADD_KEYPTR(hh, r->subjects, s->subject, (unsigned)subject.size, s);
	}
	for (enum figure f = 0; f < FIGURES; f++)
		s->credits[f] += figure_of(cost, f);
	add_hot_cost(&s->cost, cost);
	add_hot_cost(&r->total, cost);
}

static void put_highest(const struct ranking *r, enum figure by, struct buf *to)
{
	struct ranked *all[RANKING_SUBJECTS_MAX];
	size_t count = sort_ranked(r, (struct ranking_order){ by, false }, all);

	for (size_t i = 0; i < count && i < RANKING_SHOWN; i++)
		hot_item_put(to, &all[i]->cost);
}

/* A client that holds memory by not reading causes no work, and must be seen all the same. */
static void put_busy_and_holding(const struct ranking *r, struct buf *to)
{
	struct ranked *all[RANKING_SUBJECTS_MAX];
	const size_t count = sort_ranked(r, (struct ranking_order){ WORK, false }, all);
	const size_t busy = MIN(count, RANKING_SHOWN_BY_WORK);

	qsort_r(all + busy, count - busy, sizeof(*all), higher_figure_first,
	    &(struct ranking_order){ HELD, false });
	for (size_t i = 0; i < count && i < busy + RANKING_SHOWN; i++)
		if (i < busy || all[i]->cost.held_bytes > 0)
			hot_item_put(to, &all[i]->cost);
}

void ranking_put(const struct ranking *r, struct buf *to)
{
	struct buf by_requests = { 0 }, by_bytes = { 0 }, by_work = { 0 };

	put_highest(r, REQUESTS, &by_requests);
	put_highest(r, BYTES, &by_bytes);
	put_busy_and_holding(r, &by_work);
	hot_lists_put(to, &(struct hot_lists){ !r->thinned, buf_bytes(&by_requests), buf_bytes(&by_bytes),
			      buf_bytes(&by_work) });
	buf_free(&by_requests);
	buf_free(&by_bytes);
	buf_free(&by_work);
}

void ranking_clear(struct ranking *r)
{
	while (r->subjects != NULL)
		drop_ranked(r, r->subjects);
	*r = (struct ranking){ 0 };
}
