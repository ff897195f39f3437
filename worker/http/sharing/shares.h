#ifndef WORKER_HTTP_SHARING_SHARES_H
#define WORKER_HTTP_SHARING_SHARES_H

#include <stddef.h>
#include <sys/queue.h>

/*
 * Who holds how much of one limited resource, so that the client that holds most can give way at the limit (docs/decisions/0073).
 * Each client has a *share*, which is the sum of its *holdings*. The caller owns all three structs. Zeroed memory is empty, and
 * an empty one may be freed.
 */
struct holding {
	struct share *share; /* NULL while the amount is 0 */
	size_t amount;
	TAILQ_ENTRY(holding) in_share;
};

struct share {
	size_t amount;
	TAILQ_HEAD(holdings, holding) holdings; /* oldest first; valid while the amount is not 0 */
	LIST_ENTRY(share) in_shares;
};

struct shares {
	size_t total;
	LIST_HEAD(, share) holders; /* the shares that are not empty */
};

/* Sets the amount of a holding. It keeps its age, unless it moves to another share. */
void shares_set(struct shares *all, struct share *share, struct holding *h, size_t amount);
/* Looks at every share that is not empty. NULL: there is none. */
struct share *shares_largest(const struct shares *all);

/* The share must not be empty. */
struct holding *share_oldest(const struct share *share);
struct holding *share_newest(const struct share *share);

#endif
