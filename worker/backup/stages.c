#include "worker/backup/stages.h"

#include <assert.h>
#include <sys/param.h>

bool stages_have_turn(const struct stages *s)
{
	return s->turn == TURN_SEEKING || s->turn == TURN_SHIPPING;
}

enum gap_stage stages_of_gap(const struct stages *s, uint64_t after)
{
	if (after <= s->gap_reach[GAP_REPORTED])
		return GAP_REPORTED;
	return after <= s->gap_reach[GAP_DOUBTED] ? GAP_DOUBTED : GAP_UNSEEN;
}

void stages_take(struct stages *s, enum stage_event e, uint64_t index)
{
	switch (e) {
	case EVENT_REPORTED:
		s->turn = s->turn == TURN_NEW ? TURN_UNTRIED : s->turn;
		break;
	case EVENT_SOURCE_GONE:
		assert(!stages_have_turn(s));
		s->turn = TURN_NEW;
		s->stop = s->stop == STOP_NONE ? STOP_NONE : STOP_DONE;
		break;
	case EVENT_TARGET_TRIED:
		assert(s->turn == TURN_UNTRIED);
		s->turn = TURN_RESERVE;
		break;
	case EVENT_REFRESHED:
		s->turn = s->turn == TURN_RESERVE ? TURN_UNTRIED : s->turn;
		break;
	case EVENT_TURN_GIVEN:
		assert(s->turn == TURN_UNTRIED || s->turn == TURN_RESERVE);
		s->turn = TURN_SEEKING;
		break;
	case EVENT_TURN_TAKEN:
		s->turn = stages_have_turn(s) ? TURN_RESERVE : s->turn;
		s->beat = BEAT_UNCONFIRMED;
		break;
	case EVENT_PLACED:
		assert(stages_have_turn(s));
		s->turn = TURN_SHIPPING;
		s->base = s->base == BASE_WANTED ? BASE_FRESH : s->base;
		break;
	case EVENT_DISPLACED:
		assert(stages_have_turn(s));
		s->turn = TURN_SEEKING;
		s->beat = BEAT_UNCONFIRMED;
		break;
	case EVENT_BASE_WANTED:
		assert(s->turn == TURN_SHIPPING);
		s->base = MAX(s->base, BASE_WANTED);
		break;
	case EVENT_BASE_OWED:
		s->base = BASE_OWED;
		break;
	case EVENT_BASE_SHIPPED:
		assert(s->turn == TURN_SHIPPING);
		s->base = BASE_FRESH;
		break;
	case EVENT_GAP_DOUBTED:
		assert(s->turn == TURN_SHIPPING && stages_of_gap(s, index) == GAP_UNSEEN);
		s->gap_reach[GAP_DOUBTED] = index;
		break;
	case EVENT_GAP_REPORTED:
		assert(s->turn == TURN_SHIPPING && stages_of_gap(s, index) != GAP_REPORTED);
		s->gap_reach[GAP_REPORTED] = index;
		break;
	case EVENT_GAPS_FORGOTTEN:
		s->gap_reach[GAP_DOUBTED] = s->gap_reach[GAP_REPORTED] = 0;
		break;
	case EVENT_BEAT_CONFIRMED:
		assert(s->turn == TURN_SHIPPING && s->beat == BEAT_UNCONFIRMED);
		s->beat = BEAT_CONFIRMED;
		break;
	case EVENT_BEAT_OVER:
		s->beat = BEAT_UNCONFIRMED;
		break;
	case EVENT_STOP_ASKED:
		s->stop = s->turn == TURN_NEW ? STOP_DONE : MAX(s->stop, STOP_DRAINING);
		break;
	case EVENT_STOP_ENDED:
		assert(s->stop != STOP_NONE);
		s->stop = STOP_DONE;
	}
}
