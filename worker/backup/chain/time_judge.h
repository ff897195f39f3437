#ifndef WORKER_BACKUP_CHAIN_TIME_JUDGE_H
#define WORKER_BACKUP_CHAIN_TIME_JUDGE_H

#include "worker/backup/chain/playback.h"

/*
 * Says which entries belong to a time, from their stamps and in the order of the log. The answer is that of window_revision_at(): the last
 * revision that was made at or before the time. So an entry is not too late for good, because a later one may be earlier by the clock.
 *
 * Only revisions count for the window. A stamp does not say whether its entry has made one, but a delta's name says how many have. The
 * judge has a doubt where that is not enough. An entry is *early* if its stamp is at or before the time, and else *late*.
 */
struct time_judge {
	uint64_t time_ms; /* set it, and zero the rest */
	struct entry_stamp taken; /* the last entry that surely belongs to the time; index 0: there is none */
	uint64_t first_late; /* the index of the first late entry after that; or 0 */
	bool has_doubt; /* a later entry may belong to the time too */
	/* The window's time is this or later. 0: it is surely not after `time_ms`. */
	uint64_t late_ms;
	bool is_vague; /* else `late_ms` is exactly the window's time */
};

/* Returns a judge that knows nothing of the earlier entries. The zeroed one takes them for early. */
struct time_judge time_judge_midway(uint64_t time_ms);
/* Says that all entries up to this one belong to the time. */
void time_judge_take(struct time_judge *j, struct entry_stamp stamp);
/* Hears the stamps of a delta, whose entries have made this many revisions. */
void time_judge_hear(
    struct time_judge *j, const struct entry_stamp *stamps, size_t count, uint64_t revisions);

#endif
