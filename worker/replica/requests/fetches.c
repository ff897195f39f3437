#include "worker/replica/requests/fetches.h"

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

void fetches_add(struct fetches **fetches, uint64_t number, struct value_fetch *fetch)
{
	struct fetches *f = *fetches != NULL ? *fetches : xcalloc(1, sizeof(*f));

	if (f->count == f->cap) {
		f->cap = f->cap == 0 ? 4 : f->cap * 2;
		f->reads = xreallocarray(f->reads, f->cap, sizeof(*f->reads));
	}
	f->reads[f->count++] = (struct cold_read){ number, fetch };
	*fetches = f;
}

void fetches_free(struct fetches *fetches)
{
	if (fetches == NULL)
		return;
	for (size_t i = 0; i < fetches->count; i++)
		free(fetches->reads[i].fetch);
	free(fetches->reads);
	free(fetches);
}

static enum err run_fetches(struct replica *r, struct work *w)
{
	const struct fetches *f = (struct fetches *)w;

	(void)r;
	for (size_t i = 0; i < f->count; i++)
		f->reads[i].fetch->wait(f->reads[i].fetch);
	return ERR_OK;
}

static void take_fetches(struct replica *r, struct work *w)
{
	const struct fetches *f = (struct fetches *)w;

	for (size_t i = 0; i < f->count; i++) {
		struct pending *p = pending_find(r->pendings, f->reads[i].number);

		/* Its time may be up, or its client may have left. */
		if (p == NULL || p->stage != STAGE_READING)
			continue;
		p->fetched = true;
		pending_move(r->pendings, p, STAGE_APPLIED);
	}
}

static void free_fetch_work(struct replica *r, struct work *w)
{
	(void)r;
	fetches_free((struct fetches *)w);
}

static const struct work_kind fetch_kind = { run_fetches, take_fetches, free_fetch_work, PART_STATE,
	"the state" };

void fetches_submit(struct replica *r, struct fetches *fetches)
{
	if (fetches != NULL)
		work_submit(r->fetch_lane, &fetch_kind, &fetches->work);
}
