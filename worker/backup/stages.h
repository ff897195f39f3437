#ifndef WORKER_BACKUP_STAGES_H
#define WORKER_BACKUP_STAGES_H

#include <stdint.h>

/* The stages that a shipper is in. Only stages_take() changes them. They begin as zeros. */

enum turn_stage {
	TURN_NEW, /* it has not reported to this consensus worker yet, or there is none */
	TURN_UNTRIED, /* it is not this node's turn, and the target has not been tried with these settings */
	TURN_RESERVE, /* it is not this node's turn */
	TURN_SEEKING, /* it has the turn, and looks for the end of the target's files */
	TURN_SHIPPING, /* it has found that end on this cluster's log, and goes on from there */
};

enum base_stage {
	BASE_FRESH,
	BASE_WANTED, /* by what the target has, so another node's base would do */
	BASE_OWED, /* this node's files may have the hashes of a state that was then quarantined */
};

/* When the log lacks the entries after an index: */
enum gap_stage {
	GAP_UNSEEN,
	GAP_DOUBTED, /* it has looked at the target again, because other nodes may have shipped them */
	GAP_REPORTED,
};

enum beat_stage {
	BEAT_UNCONFIRMED,
	BEAT_CONFIRMED, /* the next heartbeat waits until the target has the present that a majority has confirmed */
};

enum stop_stage {
	STOP_NONE,
	STOP_DRAINING, /* it has the turn while the target lacks entries that this node has committed */
	STOP_DONE, /* the target has them, or it has given up */
};

struct stages {
	enum turn_stage turn;
	enum base_stage base;
	enum beat_stage beat;
	enum stop_stage stop;
	uint64_t gap_reach[GAP_REPORTED + 1]; /* the gaps after all indexes up to this one have that stage */
};

enum stage_event {
	EVENT_REPORTED,
	EVENT_SOURCE_GONE,
	EVENT_TARGET_TRIED,
	EVENT_REFRESHED, /* the target is worth another try */
	EVENT_TURN_GIVEN,
	EVENT_TURN_TAKEN,
	EVENT_PLACED,
	EVENT_DISPLACED,
	EVENT_BASE_WANTED,
	EVENT_BASE_OWED,
	EVENT_BASE_SHIPPED,
	EVENT_GAP_DOUBTED, /* with an index */
	EVENT_GAP_REPORTED, /* with an index */
	EVENT_GAPS_FORGOTTEN,
	EVENT_BEAT_CONFIRMED,
	EVENT_BEAT_OVER,
	EVENT_STOP_ASKED,
	EVENT_STOP_ENDED,
};

/* Asserts that the event can happen in these stages. */
void stages_take(struct stages *s, enum stage_event e, uint64_t index);
bool stages_have_turn(const struct stages *s);
enum gap_stage stages_of_gap(const struct stages *s, uint64_t after);

#endif
