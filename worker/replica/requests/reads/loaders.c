#include "worker/replica/requests/reads/loaders.h"

#include <stdlib.h>
#include <sys/param.h>

#include "worker/replica/base/work.h"

/* Of the results that wait for one lane. So it has the next page when it ends one. */
#define LOAD_LANE_BYTES ((size_t)KV_PAGE_BYTES_MAX)
/* A part that is worth waking a further lane has this many times the bytes that are worth waking one. */
#define PART_FACTOR 8

/* The work of one lane. */
struct loading_part {
	struct work work;
	struct loading *of;
	struct load_lane *lane;
	bool is_filled;
};

struct loading {
	uint64_t number; /* the request's */
	struct kv_draft *draft;
	loaded_handler *done;
	size_t part_count, unfreed; /* the last part that is freed frees this */
	bool has_failed;
	struct loading_part parts[LOAD_LANES_MAX];
};

/* Of equal lanes it is the first, whose caches are warm. */
static struct load_lane *find_idlest_loader(struct replica *r)
{
	struct load_lane *idlest = r->load_lanes;

	for (size_t i = 1; i < r->load_lane_count; i++)
		if (r->load_lanes[i].bytes < idlest->bytes)
			idlest = &r->load_lanes[i];
	return idlest;
}

bool loaders_accept(struct replica *r, const struct pending *p)
{
	const size_t most = r->o.lane_bytes != 0 ? r->o.lane_bytes : LOAD_LANE_BYTES;

	return !p->has_failed_loading && find_idlest_loader(r)->bytes < most;
}

static size_t bytes_of_part(const struct loading *l)
{
	return l->draft->result.size / l->part_count;
}

static enum err run_loading(struct replica *r, struct work *w)
{
	struct loading_part *part = (struct loading_part *)w;
	const struct loading *l = part->of;

	(void)r;
	part->is_filled = placeholders_fill(
	    &l->draft->placeholders, (size_t)(part - l->parts), l->part_count, l->draft->result.data);
	return ERR_OK;
}

static void finish_loading(struct replica *r, struct work *w)
{
	const struct loading_part *part = (struct loading_part *)w;
	struct loading *l = part->of;
	struct pending *p = pending_find(r->pendings, l->number);

	part->lane->bytes -= bytes_of_part(l);
	l->has_failed |= !part->is_filled;
	/* Its time may be up, or its client may have left. */
	if (l->unfreed > 1 || p == NULL || p->stage != STAGE_READING)
		return;
	if (l->has_failed) {
		p->has_failed_loading = true;
		pending_move(r->pendings, p, STAGE_APPLIED);
	} else {
		l->done(r, p, buf_bytes(&l->draft->result));
	}
}

static void free_loading(struct replica *r, struct work *w)
{
	struct loading *l = ((struct loading_part *)w)->of;

	(void)r;
	if (--l->unfreed > 0)
		return;
	kv_draft_free(l->draft);
	free(l);
}

static size_t count_loading_parts(const struct replica *r, const struct placeholders *placeholders)
{
	size_t idle = 0;

	for (size_t i = 0; i < r->load_lane_count; i++)
		idle += r->load_lanes[i].bytes == 0;
	return MAX(MIN(idle, placeholders->bytes / PART_FACTOR / placeholders->from), 1);
}

void loaders_submit(struct replica *r, const struct pending *p, struct kv_draft *draft, loaded_handler *done)
{
	static const struct work_kind kind = { run_loading, finish_loading, free_loading, PART_STATE,
		"the state" };
	const size_t count = count_loading_parts(r, &draft->placeholders);
	struct loading *l = xmalloc(sizeof(*l));

	*l = (struct loading){
		.number = p->number, .draft = draft, .done = done, .part_count = count, .unfreed = count
	};
	for (struct loading_part *part = l->parts; part < l->parts + count; part++) {
		*part = (struct loading_part){ .of = l, .lane = find_idlest_loader(r) };
		part->lane->bytes += bytes_of_part(l);
		work_submit(part->lane->lane, &kind, &part->work);
	}
}
