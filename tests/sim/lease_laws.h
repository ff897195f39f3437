#ifndef TESTS_SIM_LEASE_LAWS_H
#define TESTS_SIM_LEASE_LAWS_H

#include "common/clock.h"
#include "tests/sim/model.h"

/*
 * When leases and deadlines may end. The model judges what an end does. A failure begins with the name of its law.
 *
 *	early		no end is proposed before the time to live has passed since the last acknowledged renewal was sent,
 *			or since the entry that set the time; log time never runs faster than the clocks
 *	renewed		no renewal is acknowledged of a lease whose end was committed before, or refused of a live one
 *	overtaken	a leader does not end a lease instead of taking a renewal that had reached it in time
 *	bound		a long lease's bound in log time covers every acknowledged renewal
 *	late		a lease ends within 1 s after one leader has been healthy for its time to live. For a deadline, the
 *			healthy times of all leaders add up, each less one second
 *	abandoned	a healthy leader withdraws a waiter of its own within 1 s after the client has gone
 *
 * No node can know that its own clock is wrong. So "early" is measured in *fast time*: it runs like the fastest clock, and
 * jumps with the clock of a leader or a candidate. A follower's jump and a clock that stands still excuse nothing.
 *
 * A leader is *healthy* while it runs, trusts its state, refuses no entry, and gets its entries applied and its
 * heartbeats answered within 100 ms.
 */
struct universe;
struct node;

/* A lease, from its grant on. Times are fast time. */
struct lease_life {
	uint64_t id, ttl_ms;
	uint64_t born, ended; /* indexes; 0: it lives */
	uint64_t seen; /* an acknowledged renewal says that it was alive at this index */
	uint64_t expired_term; /* of the leader that ended it; 0: none did */
	int64_t promised_ms, expired_ms;
	struct instant touched,
	    abandoned; /* when its timer was last set; when its waiter left the leader, or 0 */
};

/* What was known when a request was sent. */
struct sending {
	struct instant at;
	int64_t fast_ms;
	uint64_t committed, log_ms;
	uint64_t applied; /* by the node that it went to */
	uint64_t timely_term; /* it went to the leader of this term before its lease was due; or 0 */
};

struct proposal {
	struct raft_pos pos;
	int64_t fast_ms, healthy_ms;
	bool applied;
};

struct lease_laws {
	struct lease_life *lives;
	size_t life_count;
	struct proposal *proposals;
	size_t proposal_count;
	uint64_t base; /* the index of a restore */
	int64_t jumped_ms;
	bool has_written;
	int64_t ahead_ms; /* log time minus fast time, at the last write */
	struct instant healthy_since;
	int64_t healthy_ms; /* the sum for deadlines */
	uint64_t term, lasts[2]; /* the leader's; the end of its log at the last two checkups */
};

/* Begins the regular checks of "late" and "abandoned". */
void lease_laws_start(struct universe *u);
void lease_laws_fini(struct lease_laws *l);
/* Fails the universe unless the law holds. */
void lease_law(struct universe *u, uint64_t lease, bool holds, const char *law);

int64_t lease_laws_fast_ms(const struct universe *u);
/* The time that a lease is sure to have left. Not above 0 if it has none. */
int64_t lease_laws_left_ms(struct universe *u, uint64_t id);
struct sending lease_laws_sending(struct universe *u, const struct node *to, uint64_t id);

/* The model has applied this write, or has been restored. */
void lease_laws_on_write(struct universe *u, struct raft_pos pos);
void lease_laws_on_restore(struct universe *u);
/* A renewal was acknowledged, or answered with ERR_NO_LEASE. */
void lease_laws_on_renewed(struct universe *u, const struct sending *s, const struct kv_lease *told);
void lease_laws_on_refused(struct universe *u, const struct sending *s, uint64_t id);
/* The only request for a lock with this lease of its own was cancelled on the leader. */
void lease_laws_on_abandoned(struct universe *u, uint64_t id);

#endif
