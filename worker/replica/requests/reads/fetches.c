#include "worker/replica/requests/reads/fetches.h"

#include <stdlib.h>

#include "worker/replica/base/work.h"
#include "worker/replica/requests/pending.h"

struct cold_read {
	uint64_t number; /* the request's */
	struct value_fetch *fetch;
};

struct fetches {
	struct work work;
	struct cold_read *reads;
	size_t count, cap;
};

static void add_cold_read(struct fetches **fetches, uint64_t number, struct value_fetch *fetch)
{
	struct fetches *f = *fetches != NULL ? *fetches : xcalloc(1, sizeof(*f));

	if (f->count == f->cap) {
		f->cap = f->cap == 0 ? 4 : f->cap * 2;
		f->reads = xreallocarray(f->reads, f->cap, sizeof(*f->reads));
	}
	f->reads[f->count++] = (struct cold_read){ number, fetch };
	*fetches = f;
}

static void free_fetches(struct fetches *fetches)
{
	if (fetches == NULL)
		return;
	for (size_t i = 0; i < fetches->count; i++)
		free(fetches->reads[i].fetch);
	free(fetches->reads);
	free(fetches);
}

static void submit_waiting_fetches(struct replica *r);

static struct pending *find_cold_read(const struct replica *r, const struct cold_read *c)
{
	struct pending *p = pending_find(r->pendings, c->number);

	/* Its time may be up, or its client may have left. */
	return p != NULL && p->stage == STAGE_READING ? p : NULL;
}

static enum err run_fetches(struct replica *r, struct work *w)
{
	const struct fetches *f = (struct fetches *)w;

	(void)r;
	for (size_t i = 0; i < f->count; i++)
		f->reads[i].fetch->wait(f->reads[i].fetch);
	return ERR_OK;
}

static void finish_fetches(struct replica *r, struct work *w)
{
	const struct fetches *f = (struct fetches *)w;

	for (size_t i = 0; i < f->count; i++) {
		struct pending *p = find_cold_read(r, &f->reads[i]);

		if (p != NULL)
			pending_move(r->pendings, p, STAGE_APPLIED);
	}
	r->is_fetching = false;
	submit_waiting_fetches(r);
}

static void free_fetch_work(struct replica *r, struct work *w)
{
	(void)r;
	free_fetches((struct fetches *)w);
}

static const struct work_kind cold_read_kind = { run_fetches, finish_fetches, free_fetch_work, PART_STATE,
	"the state" };

/* One batch at a time, so that a slow device gets no backlog of reads that nobody waits for any more. */
static void submit_waiting_fetches(struct replica *r)
{
	struct fetches *f = r->waiting_fetches;
	size_t kept = 0;

	if (f == NULL || (r->is_fetching && f->count <= 2 * (size_t)r->pendings->count))
		return;
	for (size_t i = 0; i < f->count; i++)
		if (find_cold_read(r, &f->reads[i]) != NULL)
			f->reads[kept++] = f->reads[i];
		else
			free(f->reads[i].fetch);
	f->count = kept;
	if (r->is_fetching)
		return;
	r->is_fetching = true;
	r->waiting_fetches = NULL;
	f->work.wakes = WAKE_STATE;
	work_submit(r->fetch_lane, &cold_read_kind, &f->work);
}

void fetches_submit(struct replica *r, struct read_batch *batch)
{
	bool has_added = false;

	for (size_t i = 0; i < batch->count; i++) {
		struct read_outcome *o = &batch->outcomes[i];

		if (o->fetch == NULL)
			continue;
		add_cold_read(&r->waiting_fetches, o->number, o->fetch);
		o->fetch = NULL;
		has_added = true;
	}
	if (has_added)
		submit_waiting_fetches(r);
}

void fetches_fini(struct replica *r)
{
	free_fetches(r->waiting_fetches);
}
