#include "worker/replica/members/founding_verdict.h"

#include <assert.h>

unsigned founding_evidence_of(const struct founding_facts *f)
{
	return f->evidence &
	       (f->is_forced ? EVIDENCE_MEMBER | EVIDENCE_LISTS_DIFFER | EVIDENCE_UNPROTECTED : EVIDENCE_ALL);
}

/* A cluster knows this node's id. Can it no longer turn out that the cluster adds the node, or has just been founded with it? */
static bool is_lost_member(const struct founding_facts *f, unsigned evidence)
{
	if (f->way == FORMATION_LISTED)
		return (evidence & EVIDENCE_ROLL) != 0 && f->founders == FOUNDERS_ALL;
	return f->way == FORMATION_ALONE || (f->way == FORMATION_JOINING && f->is_alone && f->has_listened);
}

enum founding_verdict founding_verdict_of(const struct founding_facts *f)
{
	const unsigned evidence = founding_evidence_of(f);
	const bool etcd_calls = (evidence & EVIDENCE_ETCD_CALL) != 0 && f->way == FORMATION_ETCD;

	assert(f->way <= FORMATION_ETCD);
	if (evidence & EVIDENCE_UNPROTECTED)
		return FOUNDING_IS_UNPROTECTED;
	if (evidence & EVIDENCE_OTHER_LIST)
		return FOUNDING_HAS_OTHER_LIST;
	if (evidence & EVIDENCE_LEFT_OUT)
		return FOUNDING_IS_LEFT_OUT;
	if (evidence & (EVIDENCE_CLAIM | EVIDENCE_ROLL))
		return is_lost_member(f, evidence) ? FOUNDING_HAS_LOST_DATA : FOUNDING_JOINS;
	if ((evidence & EVIDENCE_MEMBER) || f->way == FORMATION_JOINING)
		return FOUNDING_JOINS;
	if ((evidence & EVIDENCE_LISTS_DIFFER) || (f->is_alone && (!f->has_listened || etcd_calls)))
		return FOUNDING_WAITS;
	/* A call of etcd names no cluster. If all of several initial members are new, it comes from a stranger. */
	if (f->founders == FOUNDERS_ALL)
		return FOUNDING_FOUNDS;
	return f->founders == FOUNDERS_MAJORITY && f->way == FORMATION_ETCD && !etcd_calls ? FOUNDING_FOUNDS
											   : FOUNDING_WAITS;
}
