#include "worker/replica/requests/reads/loaders.h"

#include <stdlib.h>

#include "worker/replica/base/work.h"

/* Of the results that wait for one lane. That is two pages, so a lane has the next when it ends one. */
#define LOAD_LANE_BYTES ((size_t)2 * KV_PAGE_BYTES_MAX)

struct loading {
	struct work work;
	uint64_t number; /* the request's */
	struct kv_draft *draft;
	loaded_handler *done;
	struct load_lane *lane;
	bool is_complete;
};

/* Of equal lanes it is the first, whose caches are warm. */
static size_t find_idlest_loader(const struct replica *r)
{
	size_t idlest = 0;

	for (size_t i = 1; i < r->load_lane_count; i++)
		if (r->load_lanes[i].bytes < r->load_lanes[idlest].bytes)
			idlest = i;
	return idlest;
}

bool loaders_accept(const struct replica *r, const struct pending *p)
{
	const size_t most = r->o.lane_bytes != 0 ? r->o.lane_bytes : LOAD_LANE_BYTES;

	return !p->has_failed_loading && r->load_lanes[find_idlest_loader(r)].bytes < most;
}

static enum err run_loading(struct replica *r, struct work *w)
{
	struct loading *l = (struct loading *)w;

	(void)r;
	l->is_complete = gaps_fill(&l->draft->gaps, l->draft->result.data);
	gaps_clear(&l->draft->gaps);
	return ERR_OK;
}

static void finish_loading(struct replica *r, struct work *w)
{
	const struct loading *l = (struct loading *)w;
	struct pending *p = pending_find(r->pendings, l->number);

	l->lane->bytes -= l->draft->result.size;
	/* Its time may be up, or its client may have left. */
	if (p == NULL || p->stage != STAGE_READING)
		return;
	if (l->is_complete) {
		l->done(r, p, buf_bytes(&l->draft->result));
	} else {
		p->has_failed_loading = true;
		pending_move(r->pendings, p, STAGE_APPLIED);
	}
}

static void free_loading(struct replica *r, struct work *w)
{
	kv_draft_free(((struct loading *)w)->draft);
	work_free(r, w);
}

void loaders_submit(struct replica *r, const struct pending *p, struct kv_draft *draft, loaded_handler *done)
{
	static const struct work_kind kind = { run_loading, finish_loading, free_loading, PART_STATE,
		"the state" };
	struct loading *l = xmalloc(sizeof(*l));

	*l = (struct loading){ .number = p->number,
		.draft = draft,
		.done = done,
		.lane = &r->load_lanes[find_idlest_loader(r)] };
	l->lane->bytes += draft->result.size;
	work_submit(l->lane->lane, &kind, &l->work);
}
