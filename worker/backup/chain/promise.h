#ifndef WORKER_BACKUP_CHAIN_PROMISE_H
#define WORKER_BACKUP_CHAIN_PROMISE_H

#include "worker/backup/chain/names.h"

/*
 * How far back a history must reach: to the oldest base that its shippers have seen, until the retention ends that base
 * (docs/decisions/0100). The nodes tell each other, and the heartbeat has it too. So it outlasts the files of which it speaks.
 */
struct backup_promise {
	uint64_t revision; /* 0: nothing is promised */
	uint64_t time_ms;
	uint64_t
	    retention_ms; /* under which it was made, so that a raised retention demands no files that are gone */
};

/* Returns the one that reaches back less far, because a promise only moves forward. */
struct backup_promise promise_later(struct backup_promise a, struct backup_promise b);
/* `oldest` is the oldest base of the history; zeros: it has none. */
bool promise_is_kept(struct backup_promise p, struct backup_point oldest, uint64_t now_ms);
struct chain_text promise_describe(struct backup_promise p);

#endif
