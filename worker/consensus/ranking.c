#define _GNU_SOURCE /* qsort_r */
#include "worker/consensus/ranking.h"

#include <uthash.h>

#include "common/ipc/hot.h"

/* A credit is its count, less what thinning has taken. A subject without any credit is dropped. */
enum figure { REQUESTS, BYTES, REQUESTS_CREDIT, BYTES_CREDIT, FIGURES };

struct ranked {
	UT_hash_handle hh;
	uint64_t figures[FIGURES];
	uint8_t subject[];
};

static int higher_figure_first(const void *left, const void *right, void *arg)
{
	enum figure by = *(enum figure *)arg;
	uint64_t a = (*(struct ranked *const *)left)->figures[by],
		 b = (*(struct ranked *const *)right)->figures[by];

	return (a < b) - (a > b);
}

static size_t sort_ranked(const struct ranking *r, enum figure by, struct ranked *all[RANKING_SUBJECTS_MAX])
{
	size_t count = 0;

	for (struct ranked *s = r->subjects; s != NULL; s = s->hh.next)
		all[count++] = s;
	qsort_r(all, count, sizeof(*all), higher_figure_first, &by);
	return count;
}

/* At most a quarter of the subjects keep some of this credit. */
static void lower_credits(struct ranking *r, enum figure credit)
{
	struct ranked *all[RANKING_SUBJECTS_MAX];
	size_t count = sort_ranked(r, credit, all);
	uint64_t cut = all[count / 4]->figures[credit];

	for (size_t i = 0; i < count; i++)
		all[i]->figures[credit] = i < count / 4 ? all[i]->figures[credit] - cut : 0;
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
	lower_credits(r, REQUESTS_CREDIT);
	lower_credits(r, BYTES_CREDIT);
	HASH_ITER (hh, r->subjects, s, next)
		if (s->figures[REQUESTS_CREDIT] == 0 && s->figures[BYTES_CREDIT] == 0)
			drop_ranked(r, s);
}

void ranking_add(struct ranking *r, struct bytes subject, uint64_t requests, uint64_t bytes)
{
	const uint64_t more[FIGURES] = { requests, bytes, requests, bytes };
	struct ranked *s;

	HASH_FIND(hh, r->subjects, subject.data, (unsigned)subject.size, s);
	if (s == NULL) {
		if (HASH_COUNT(r->subjects) == RANKING_SUBJECTS_MAX)
			thin_ranking(r);
		s = xcalloc(1, sizeof(*s) + subject.size);
		memcpy(s->subject, subject.data, subject.size);
		HASH_ADD_KEYPTR(hh, r->subjects, s->subject, (unsigned)subject.size, s);
	}
	for (int i = 0; i < FIGURES; i++)
		s->figures[i] += more[i];
	r->requests += requests;
	r->bytes += bytes;
}

static struct bytes put_highest(const struct ranking *r, enum figure by, struct buf *to)
{
	struct ranked *all[RANKING_SUBJECTS_MAX];
	size_t count = sort_ranked(r, by, all);

	for (size_t i = 0; i < count && i < RANKING_SHOWN; i++)
		hot_item_put(to, &(struct hot_item){ all[i]->figures[REQUESTS], all[i]->figures[BYTES],
				     bytes_of(all[i]->subject, all[i]->hh.keylen) });
	return buf_bytes(to);
}

void ranking_put(const struct ranking *r, struct buf *to)
{
	struct buf by_requests = { 0 }, by_bytes = { 0 };

	hot_lists_put(to, &(struct hot_lists){ !r->thinned, put_highest(r, REQUESTS, &by_requests),
			      put_highest(r, BYTES, &by_bytes) });
	buf_free(&by_requests);
	buf_free(&by_bytes);
}

void ranking_clear(struct ranking *r)
{
	while (r->subjects != NULL)
		drop_ranked(r, r->subjects);
	*r = (struct ranking){ 0 };
}
