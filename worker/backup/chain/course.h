#ifndef WORKER_BACKUP_CHAIN_COURSE_H
#define WORKER_BACKUP_CHAIN_COURSE_H

#include "worker/backup/chain/inventory.h"

enum leg_kind { LEG_BASE, LEG_DELTA, LEG_GAP };

struct leg {
	enum leg_kind kind;
	bool is_announced; /* for the reader */
	const struct chain_file *file; /* of a gap: the stray of the chain before it, or NULL */
	/* Where the leg of a delta or a gap begins. Behind a gap it may lack time and tag, and have too low a revision. */
	struct backup_point after;
};

/* All that a history has from one of its bases on, in the order of the log and across its gaps. The legs of deltas do not overlap. */
struct course {
	struct leg *legs;
	size_t count, cap;
	struct backup_point end;
	struct chain_files deltas;
};

/* Lists the deltas after the base `first`. It borrows the bases. Free the course also after an error. */
enum err course_make(
    const struct inventory *v, const struct chain_files *bases, size_t first, struct course *out);
void course_free(struct course *c);

#endif
