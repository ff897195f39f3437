#include "worker/backup/chain/time_judge.h"

#include <sys/param.h>

#include "worker/kv/history/window.h"

struct time_judge time_judge_midway(uint64_t time_ms)
{
	return (struct time_judge){ .time_ms = time_ms, .late_ms = time_ms + 1, .is_vague = true };
}

void time_judge_take(struct time_judge *j, struct entry_stamp stamp)
{
	*j = (struct time_judge){ .time_ms = j->time_ms, .taken = stamp };
}

/* After a short step back of the clock, the window's time stands still. */
static bool may_time_stand_still(const struct time_judge *j, uint64_t wall_ms)
{
	return wall_ms < j->late_ms && j->late_ms - wall_ms <= WINDOW_CLOCK_SLACK_MS;
}

static void hear_late_write(struct time_judge *j, uint64_t wall_ms, bool is_revision)
{
	j->is_vague |= !is_revision;
	if (j->is_vague && j->late_ms != 0)
		j->late_ms = MIN(j->late_ms, wall_ms);
	else if (!may_time_stand_still(j, wall_ms))
		j->late_ms = wall_ms;
}

void time_judge_hear(struct time_judge *j, const struct entry_stamp *stamps, size_t count, uint64_t revisions)
{
	/* This many of the entries have made no revision. So any larger number of them includes one that has. */
	const size_t spare = count - MIN(count, revisions);
	size_t early = 0;

	for (const struct entry_stamp *s = stamps; s < stamps + count; s++) {
		if (s->wall_ms > j->time_ms) {
			early = 0;
			j->first_late = j->first_late != 0 ? j->first_late : s->index;
			if (revisions > 0)
				hear_late_write(j, s->wall_ms, spare == 0);
		} else if (may_time_stand_still(j, s->wall_ms)) {
			j->has_doubt |= revisions > 0 && j->is_vague;
		} else if (j->late_ms == 0 || ++early > spare) {
			time_judge_take(j, *s);
		} else if (revisions > 0) {
			j->has_doubt = j->is_vague = true;
		}
	}
}
