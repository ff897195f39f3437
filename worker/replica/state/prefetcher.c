#include "worker/replica/state/prefetcher.h"

void prefetcher_fini(struct prefetcher *p)
{
	prefetch_clear(&p->prefetch);
}

/* ---- on the state lane ---- */

void prefetcher_begin_step(struct replica *r, struct prefetcher *p)
{
	/* The files of another table have other bytes in the same places. */
	if (p->table_switches != r->table_switches)
		prefetch_clear(&p->prefetch);
	p->table_switches = r->table_switches;
	prefetch_begin_step(&p->prefetch, kv_values(r->kv));
}

void prefetcher_end_step(struct replica *r, struct prefetcher *p)
{
	prefetch_end_step(&p->prefetch, kv_values(r->kv));
	p->has_ordered = prefetch_has_order(&p->prefetch);
}

/* ---- on the prefetch lane ---- */

static enum err run_prefetch(struct replica *r, struct work *w)
{
	struct prefetcher *p = (struct prefetcher *)w;
	struct instant began = lane_now(r);

	prefetch_wait(&p->prefetch);
	p->took = instant_between(began, lane_now(r));
	return ERR_OK;
}

/* ---- on the loop ---- */

static void finish_prefetch(struct replica *r, struct work *w)
{
	(void)r;
	((struct prefetcher *)w)->busy = false;
}

void prefetcher_submit(struct replica *r, struct prefetcher *p)
{
	static const struct work_kind kind = { run_prefetch, finish_prefetch, NULL, PART_STATE, "the state" };

	p->busy = p->has_ordered;
	p->has_ordered = false;
	if (p->busy)
		work_submit(r->prefetch_lane, &kind, &p->work);
}
