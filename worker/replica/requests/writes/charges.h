#ifndef WORKER_REPLICA_REQUESTS_WRITES_CHARGES_H
#define WORKER_REPLICA_REQUESTS_WRITES_CHARGES_H

#include "worker/kv/kv.h"
#include "worker/raft/entry.h"

/*
 * The *charge* of an entry is the disk space that it may take: its allowance, and its size in the log. This is the running sum
 * of the charges in a log. It has constant size, because it remembers the sum only at a *mark* after every `step` bytes.
 */
#define CHARGE_MARKS 1024

struct charge_mark {
	uint64_t index, total; /* the sum up to and including this entry */
};

struct charges {
	uint64_t step;
	struct raft_pos last;
	uint64_t total; /* may wrap around; only differences count */
	struct charge_mark marks[CHARGE_MARKS]; /* a ring with rising indexes; never empty */
	size_t first, count;
};

uint64_t charge_of_command(const struct kv_command *c);

void charges_init(struct charges *c, uint64_t step);
/* An index that has been added before replaces that entry and the later ones. */
void charges_add(struct charges *c, struct raft_pos pos, uint64_t bytes);
/* The sum of the charges after `index`. It may be too high by a step, and by replaced entries. It reaches back over CHARGE_MARKS
 * steps. */
uint64_t charges_after(const struct charges *c, uint64_t index);

#endif
