#include "worker/replica/log/compaction_budget.h"

#include "worker/replica/base/space.h"

#define MIB ((uint64_t)1024 * 1024)
#define BUDGET (256 * MIB)
#define IMAGE_BUDGET (1024 * MIB)
/* A full segment that is kept, the current one, the next one, and one that fills up during a checkpoint. */
#define SEGMENTS_LEAST 4

uint64_t compaction_budget_of(uint64_t segment_bytes, uint64_t log_budget)
{
	uint64_t budget = log_budget != 0 ? log_budget : BUDGET;
	uint64_t least = SEGMENTS_LEAST * segment_bytes;

	return budget > least ? budget : least;
}

uint64_t compaction_budget(const struct replica *r)
{
	return compaction_budget_of(r->o.segment_bytes, r->o.log_budget);
}

uint64_t compaction_budget_with_images(const struct replica *r)
{
	return compaction_budget(r) + (r->o.image_budget != 0 ? r->o.image_budget : IMAGE_BUDGET);
}

/* When the reserve runs out, deletes need the space more than a follower that lags. */
uint64_t compaction_bytes_to_keep(const struct replica *r)
{
	/* The difference is for the next segment, and for the one that fills up until the next compaction. */
	return space_has_less_reserve(r, 1) ? 0 : compaction_budget(r) - 2 * r->o.segment_bytes;
}

bool compaction_has_surplus(const struct replica *r)
{
	return wal_disk_bytes(r->wal) > compaction_bytes_to_keep(r) + r->o.segment_bytes / 2;
}
