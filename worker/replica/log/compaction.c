#include "worker/replica/log/compaction.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "worker/replica/base/work.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/base/space.h"

#define MIB ((uint64_t)1024 * 1024)
#define BUDGET (256 * MIB)
#define IMAGE_BUDGET (1024 * MIB)
/* A full segment that is kept, the current one, the next one, and one that fills up during a checkpoint. */
#define SEGMENTS_LEAST 4

struct compaction {
	struct work work;
	uint64_t index; /* compact up to here; also the last index for which a compaction was begun */
	uint64_t keep_bytes; /* how many bytes of the log to keep */
	struct raft_pos base; /* where the log begins afterwards */
	uint64_t demanded; /* compaction_demand(); 0: none waits */
	bool spare_taken; /* as it was in the last turn */
	bool out; /* the log lane has it */
};

uint64_t compaction_budget(const struct replica *r)
{
	uint64_t budget = r->o.log_budget != 0 ? r->o.log_budget : BUDGET;
	uint64_t least = SEGMENTS_LEAST * r->o.segment_bytes;

	return budget > least ? budget : least;
}

uint64_t compaction_budget_with_images(const struct replica *r)
{
	return compaction_budget(r) + (r->o.image_budget != 0 ? r->o.image_budget : IMAGE_BUDGET);
}

/*
 * Returns the index up to which the log may be compacted, or 0.
 *
 * Normally that is what a checkpoint has made durable in the state, but not entries that an image or a follower still
 * needs. A quarantined state needs no entries: the image that replaces it contains everything that is committed now.
 * While that image arrives nothing is removed, because the log must contain the entries after it.
 */
static uint64_t compaction_limit(const struct replica *r, uint64_t needed, bool receives)
{
	uint64_t durable = maintenance_durable(r);
	struct raft_view v = raft_view(r->raft);

	if (raft_is_quarantined(r->raft) && receives)
		return 0;
	if (raft_is_quarantined(r->raft))
		return v.commit < v.durable ? v.commit : v.durable;
	return durable < needed ? durable : needed - 1;
}

/* Does compaction wait for a checkpoint? True if the next segment would exceed the budget. While images prevent
 * compaction, a checkpoint would not help. */
bool compaction_presses(const struct replica *r, uint64_t needed)
{
	return wal_disk_bytes(r->wal) + r->o.segment_bytes > compaction_budget(r) &&
	       needed > maintenance_durable(r);
}

static enum err run_compaction(struct replica *r, struct work *w)
{
	struct compaction *c = (struct compaction *)w;
	enum err e = wal_compact(r->wal, c->index, c->keep_bytes);

	if (e == ERR_OK)
		c->base = wal_base(r->wal);
	return e;
}

static void take_compaction(struct replica *r, struct work *w)
{
	struct compaction *c = (struct compaction *)w;
	uint64_t first = raft_view(r->raft).first;

	c->out = false;
	raft_compact(r->raft, c->base);
	if (c->base.index + 1 == first)
		return;
	log_debug("the log is compacted first=%" PRIu64 " bytes=%" PRIu64, c->base.index + 1,
	    wal_disk_bytes(r->wal));
	maintenance_want(r, MAINTENANCE_SWEEP, span_ms(0));
}

static const struct work_kind compact = { run_compaction, take_compaction, NULL, PART_LOG, "the log" };

void compaction_init(struct replica *r)
{
	r->compaction = xcalloc(1, sizeof(*r->compaction));
}

void compaction_fini(struct replica *r)
{
	free(r->compaction);
}

static void submit_compaction(struct replica *r, uint64_t index, uint64_t keep_bytes)
{
	struct compaction *c = r->compaction;

	c->index = index;
	c->keep_bytes = keep_bytes;
	c->out = true;
	work_submit(r->log_lane, &compact, &c->work);
}

void compaction_demand(struct replica *r, uint64_t index)
{
	r->compaction->demanded = index;
}

bool compaction_is_demanded(const struct replica *r)
{
	return r->compaction->demanded != 0 || r->compaction->out;
}

/* A new leader may have shortened the log since the demand. */
static bool meet_demand(struct replica *r, uint64_t limit)
{
	struct compaction *c = r->compaction;
	uint64_t last = raft_view(r->raft).last.index, index = c->demanded < last ? c->demanded : last;

	if (limit < index)
		return false;
	c->demanded = 0;
	submit_compaction(r, index, 0);
	return true;
}

/* When the reserve runs out, deletes need the space more than a follower that lags. */
static uint64_t log_bytes_to_keep(const struct replica *r)
{
	/* The difference is for the next segment, and for the one that fills up until the next compaction. */
	return space_has_less_reserve(r, 1) ? 0 : compaction_budget(r) - 2 * r->o.segment_bytes;
}

void compaction_turn(struct replica *r, uint64_t needed, bool receives)
{
	struct compaction *c = r->compaction;
	uint64_t keep = log_bytes_to_keep(r), limit;

	if (r->raft == NULL || c->out ||
	    (c->demanded != 0 && meet_demand(r, compaction_limit(r, needed, receives))) ||
	    wal_disk_bytes(r->wal) <= keep)
		return;
	/* With a new segment the same index may free more, and the log has a use for that file. */
	if ((wal_spare(r->wal) == WAL_SPARE_TAKEN && !c->spare_taken) || keep < c->keep_bytes)
		c->index = 0;
	c->spare_taken = wal_spare(r->wal) == WAL_SPARE_TAKEN;
	limit = compaction_limit(r, needed, receives);
	/* A compaction up to here was begun already. */
	if (limit <= c->index)
		return;
	submit_compaction(r, limit, keep);
}

bool compaction_is_out(const struct replica *r)
{
	return r->compaction->out;
}
