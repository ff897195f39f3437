#ifndef WORKER_BACKUP_CHAIN_TIME_SEARCH_H
#define WORKER_BACKUP_CHAIN_TIME_SEARCH_H

#include "worker/backup/chain/heartbeat.h"
#include "worker/backup/chain/playback.h"

/*
 * Finds the entry that the time of a playback's goal means (time_judge.h). It reads deltas and applies none. Their names only say where to
 * look first, because they have the shipper's clock.
 *
 * It goes back from the newest delta, by samples and by the names at or before the time, until one surely has a revision of that time or
 * earlier. From there it reads on, until 4,096 small deltas or 256 MiB have had no such revision. So it can miss only writes that lie
 * further on, between two samples, under a leader's clock that was set back behind the time while the shipper's was not. Such writes
 * are also missed in a delta that cannot be read, even if shorter deltas behind a gap have them too.
 */
struct time_finding {
	uint64_t index; /* of the last entry that belongs to the time */
	/* What follows that entry: a later write, a gap that began after the time by the shipper's clock, or nothing. */
	enum { TIME_ENDS_BY_WRITE, TIME_ENDS_BY_GAP, TIME_ENDS_BY_TARGET } ends_by;
	struct backup_point newest;
};

/* There must be a base. Errors are as in playback.h, and ERR_NOT_FOUND if the target lacks that entry or cannot tell it. */
enum err time_search_run(
    struct playback *p, const struct chain_files *bases, const struct heartbeat *h, struct time_finding *out);

#endif
