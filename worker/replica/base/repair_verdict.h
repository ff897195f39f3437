#ifndef WORKER_REPLICA_BASE_REPAIR_VERDICT_H
#define WORKER_REPLICA_BASE_REPAIR_VERDICT_H

#include "common/buf.h"

/*
 * May a damaged node set its data aside (docs/decisions/0017)? Pure.
 *
 * The facts are those that one other member knows, the *judge*. A member judges for itself (members/spare.h). For one that gives no
 * verdict, the damaged node collects the same facts (consensus/repair/spare_check.h).
 */
enum judge_role {
	JUDGE_FOLLOWS, /* or it leads, but no majority has confirmed that lately */
	JUDGE_HAS_NO_LEADER,
	JUDGE_LEADS,
};

struct repair_facts {
	/* The damaged node. */
	bool keeps_log; /* only its state is damaged */
	bool is_member; /* and has no successor */
	bool runs_twice; /* another process of that member is connected to the judge */
	/* The judge. */
	enum judge_role role;
	bool is_trusted_voter; /* it is not quarantined */
	bool reaches_log; /* it has all entries that precede the damaged node's log */
	/* What only a leader knows. */
	bool voters_change;
	size_t voters; /* with the damaged node, if that is one */
	size_t sound_voters; /* the others that have just answered, and are not quarantined */
};

enum repair_verdict {
	REPAIR_NO_VERDICT, /* this judge cannot tell */
	REPAIR_GRANTED,
	REPAIR_NO_MEMBER, /* final */
	/* Objections, which may pass. */
	REPAIR_RUNS_TWICE,
	REPAIR_HAS_NEWEST_STATE,
	REPAIR_VOTERS_CHANGE,
	REPAIR_TOO_FEW_VOTERS,
};

/* For an objection, appends its reason to `why`. */
enum repair_verdict repair_verdict_of(const struct repair_facts *f, struct buf *why);

#endif
