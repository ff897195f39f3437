#ifndef CTL_DATA_REVERT_AUTHOR_H
#define CTL_DATA_REVERT_AUTHOR_H

#include <uthash.h>

#include "ctl/data/revert_plan.h"

/*
 * What one author has changed between a plan's two revisions, as the history tells it. A revert undoes only a key's last *run*: the
 * changes of that author that follow each other without anybody else's in between. A failure ends the process.
 */
struct authored_key {
	struct buf key;
	long long before; /* the last revision before the run */
	bool is_run_over; /* the search has met an older change of somebody else */
	char *overwriter; /* says who has made the last change, if that came after the run; otherwise NULL */
	UT_hash_handle hh;
};

/* Returns the first of those keys, or NULL. The others follow in order along `hh.next`. */
struct authored_key *revert_author_find(const struct revert_plan *p);
/* A compare cannot tell that a key was created and deleted again. So this ends the process if one of the keys that may be written has
 * been deleted since the plan was made. */
void revert_author_confirm(const struct revert_plan *p, struct authored_key *keys);
void revert_author_free(struct authored_key *keys);

#endif
