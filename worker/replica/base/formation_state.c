#include "worker/replica/base/formation_state.h"

#include <assert.h>
#include <stdlib.h>

#include "worker/replica/base/context.h"

#define TO(NAME) (1U << FORMATION_##NAME)
/* The states that need an explanation. */
#define EXPLAINED (TO(BARRED) | TO(VISITING) | TO(BARRED_MEMBER) | TO(REMOVED))

/* The states that may follow each one. A node that has met a cluster never founds one, and one that has a log never loses it. */
static const unsigned formation_successors[] = {
	/* The identity file decides, and if it names no cluster, the options do. */
	[FORMATION_OPENING] = TO(ALONE) | TO(LISTED) | TO(JOINING) | TO(ETCD) | TO(MEMBER) | TO(REMOVED),

	/* A node becomes a member when it founds a cluster or is added to one. The verdict of founding.h bars it. */
	[FORMATION_ALONE] = TO(MEMBER) | TO(BARRED),
	[FORMATION_LISTED] = TO(MEMBER) | TO(BARRED),
	/* It visits if a member has its id. With [cluster] bootstrap, it may found a cluster if no address in [cluster] join has one. */
	[FORMATION_JOINING] = TO(MEMBER) | TO(BARRED) | TO(VISITING) | TO(ALONE) | TO(LISTED),
	/* These two may ask to be added as well: the first for a repair, the second with [cluster] join. */
	[FORMATION_ETCD] = TO(MEMBER) | TO(BARRED) | TO(VISITING),
	[FORMATION_BARRED] = TO(MEMBER) | TO(VISITING),
	/* Each refusal renews the visit. */
	[FORMATION_VISITING] = TO(MEMBER) | TO(VISITING),

	[FORMATION_MEMBER] = TO(BARRED_MEMBER) | TO(REMOVED),
	[FORMATION_BARRED_MEMBER] = TO(REMOVED),
	[FORMATION_REMOVED] = 0,
};

enum formation_state formation_state(const struct replica *r)
{
	return r->formation_state;
}

void formation_move(struct replica *r, enum formation_state to, char *why)
{
	assert(formation_successors[r->formation_state] & (1U << to));
	assert((why != NULL) == ((EXPLAINED & (1U << to)) != 0));
	r->formation_state = to;
	free(r->formation_why);
	r->formation_why = why;
}

bool formation_is_barred(const struct replica *r)
{
	return r->formation_state == FORMATION_BARRED || r->formation_state == FORMATION_BARRED_MEMBER;
}

bool formation_needs_others(const struct replica *r)
{
	return r->raft == NULL && r->way != FORMATION_ALONE;
}

bool formation_passes_on(const struct replica *r)
{
	const enum formation_state state = formation_state(r);

	return state == FORMATION_VISITING || state == FORMATION_REMOVED;
}
