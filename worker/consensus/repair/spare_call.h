#ifndef WORKER_CONSENSUS_REPAIR_SPARE_CALL_H
#define WORKER_CONSENSUS_REPAIR_SPARE_CALL_H

#include "worker/consensus/repair/spare_check.h"

/*
 * A damaged member waits at its peer port for a verdict (worker/replica/members/spare.h). It dials nobody, because the members dial
 * it. So it needs no list of them, and no token.
 */
enum spare_outcome {
	SPARE_NO_CALL, /* no member has called */
	SPARE_NO_LEADER, /* members have called, but none of them leads */
	SPARE_NEEDED, /* the leader objects for now */
	SPARE_REPLACED, /* this node is no longer the member at its address */
	SPARE_GRANTED,
};

/* Gets the address that a calling member announces. */
typedef void (*spare_call_fn)(void *arg, struct bytes http);

/* Blocks until a verdict is final, no leader has spoken for some seconds, or one still objects at `until`.
 * Replaces `text` with the peer addresses of the other members for SPARE_GRANTED, and otherwise with the last objection, if any. */
enum spare_outcome spare_call_await(
    const struct spare_check *q, struct instant until, spare_call_fn on_member, void *arg, struct buf *text);

#endif
