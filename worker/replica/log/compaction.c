#include "worker/replica/log/compaction.h"

#include <assert.h>
#include <inttypes.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/replica/base/space.h"
#include "worker/replica/base/work.h"
#include "worker/replica/log/segments.h"

#define HOLDERS_MAX 8

/* The indexes up to which the log may be compacted. */
struct compaction_limits {
	uint64_t agreed; /* all holders allow this */
	uint64_t forced; /* those that don't yield allow this; at least `agreed` */
};

struct compaction {
	struct work work;
	struct compaction_limits limits; /* of the last compaction that was begun */
	uint64_t keep_bytes, yield_bytes; /* how many bytes of the log to keep below each of them */
	struct raft_pos base; /* where the log begins afterwards */
	uint64_t demanded; /* compaction_demand(); 0: none waits */
	bool spare_taken; /* as it was in the last turn */
	bool out; /* the log lane has it */
	const struct log_holder *holders[HOLDERS_MAX];
	size_t holder_count;
};

/* What to keep for holders that yield. A third segment is left free, because throttling ends that far below its limit. */
static uint64_t log_bytes_to_yield_at(const struct replica *r)
{
	uint64_t most = compaction_budget_with_images(r) - 3 * r->o.segment_bytes;

	return space_has_less_reserve(r, 1) ? 0 : MAX(compaction_bytes_to_keep(r), most);
}

static struct compaction_limits ask_holders(const struct replica *r)
{
	const struct compaction *c = r->compaction;
	struct compaction_limits limits = { UINT64_MAX, UINT64_MAX };

	for (size_t i = 0; i < c->holder_count; i++) {
		uint64_t limit = c->holders[i]->first_needed(r) - 1;

		limits.agreed = MIN(limits.agreed, limit);
		if (!c->holders[i]->yields)
			limits.forced = MIN(limits.forced, limit);
	}
	return limits;
}

bool compaction_waits_for(const struct replica *r, const struct log_holder *holder)
{
	return (wal_disk_bytes(r->wal) + r->o.segment_bytes > compaction_budget(r) ||
		   segments_await_recycling(r)) &&
	       holder->first_needed(r) - 1 <= ask_holders(r).forced;
}

static enum err run_compaction(struct replica *r, struct work *w)
{
	struct compaction *c = (struct compaction *)w;
	enum err e = wal_compact(r->wal, c->limits.agreed, c->keep_bytes);

	if (e == ERR_OK && c->limits.forced > c->limits.agreed)
		e = wal_compact(r->wal, c->limits.forced, c->yield_bytes);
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
	log_debug(
	    "compacted the log first=%" PRIu64 " bytes=%" PRIu64, c->base.index + 1, wal_disk_bytes(r->wal));
	segments_want_sweep(r);
}

static const struct work_kind compact = { run_compaction, take_compaction, NULL, PART_LOG, "the log" };

void compaction_init(struct replica *r)
{
	r->compaction = xcalloc(1, sizeof(*r->compaction));
}

void compaction_add_holder(struct replica *r, const struct log_holder *holder)
{
	struct compaction *c = r->compaction;

	assert(c->holder_count < HOLDERS_MAX);
	c->holders[c->holder_count++] = holder;
}

static void submit_compaction(struct replica *r, struct compaction_limits limits, uint64_t keep_bytes)
{
	struct compaction *c = r->compaction;

	assert(!c->out && limits.agreed <= limits.forced);
	c->limits = limits;
	c->keep_bytes = keep_bytes;
	c->yield_bytes = log_bytes_to_yield_at(r);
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
static bool meet_demand(struct replica *r)
{
	struct compaction *c = r->compaction;
	uint64_t last = raft_view(r->raft).last.index, index = c->demanded < last ? c->demanded : last;

	if (ask_holders(r).agreed < index)
		return false;
	c->demanded = 0;
	submit_compaction(r, (struct compaction_limits){ index, index }, 0);
	return true;
}

void compaction_turn(struct replica *r)
{
	struct compaction *c = r->compaction;
	uint64_t keep = compaction_bytes_to_keep(r);
	struct compaction_limits limits;

	if (r->raft == NULL || c->out || (c->demanded != 0 && meet_demand(r)) ||
	    wal_disk_bytes(r->wal) <= keep)
		return;
	/* With a new segment the same index may free more, and the log has a use for that file. */
	if ((wal_spare(r->wal) == WAL_SPARE_TAKEN && !c->spare_taken) || keep < c->keep_bytes)
		c->limits = (struct compaction_limits){ 0 };
	c->spare_taken = wal_spare(r->wal) == WAL_SPARE_TAKEN;
	limits = ask_holders(r);
	/* A compaction up to here was begun already. */
	if (limits.agreed <= c->limits.agreed && limits.forced <= c->limits.forced)
		return;
	submit_compaction(r, limits, keep);
}

bool compaction_is_out(const struct replica *r)
{
	return r->compaction->out;
}

uint64_t compaction_first_kept(const struct replica *r)
{
	uint64_t first = raft_view(r->raft).first;

	return r->compaction->out ? MAX(first, r->compaction->limits.agreed + 1) : first;
}
