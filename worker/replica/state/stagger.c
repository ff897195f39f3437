#include "worker/replica/state/stagger.h"

#define STEPS 16 /* neighbours differ by this share of the bound */
#define RANKS (STEPS / 2)

static uint64_t find_own_rank(const struct replica *r)
{
	const struct raft_config *config = r->raft != NULL ? raft_config(r->raft) : NULL;

	for (size_t i = 0; config != NULL && i < config->count; i++)
		if (config->members[i] == r->identity.incarnation)
			return i % RANKS;
	return 0;
}

uint64_t stagger_threshold(const struct replica *r, uint64_t bound)
{
	return bound - bound / STEPS * find_own_rank(r);
}

struct span stagger_span(const struct replica *r, struct span bound)
{
	return (struct span){ (int64_t)stagger_threshold(r, (uint64_t)bound.ns) };
}
