#ifndef WORKER_HTTP_SHARING_ACCOUNTS_H
#define WORKER_HTTP_SHARING_ACCOUNTS_H

#include <assert.h>
#include <sys/queue.h>
#include <uthash.h>

#include "common/limits/limit.h"
#include "common/net/flow.h"
#include "worker/http/sharing/slices.h"
#include "worker/http/sharing/source.h"

/*
 * What each client holds in an HTTP worker (docs/decisions/0085). Its account has a *share* of each limit that this process counts
 * by client (common/limits/limit.def). Where a client may have to give way, its share consists of *holdings*.
 *
 * Connections, buffers and flights count for the address. So do streams and waiting queries, unless they have a credential.
 */
#define ACCOUNT_LIMITS (LIMIT_LAST_COUNTED + 1)

/* An address may have this many connections beyond [limits] address_connections, which are told why they are refused. */
#define ACCOUNT_EXCESS_MAX 16

/* Whether calls have a credential, and whether that has been found valid. */
enum standing { STANDING_PLAIN, STANDING_UNJUDGED, STANDING_JUDGED };

struct account_key {
	uint64_t flow;
	uint64_t standing; /* enum standing; as wide as `flow`, so that the key has no padding */
};

/* Begin with zeroed memory, and set `owner`. It may be freed while its amount is 0. */
struct holding {
	void *owner;
	size_t amount;
	TAILQ_ENTRY(holding) in_share;
};

/* The lists are valid while it has holdings. */
struct share {
	size_t amount;
	TAILQ_HEAD(holdings, holding) holdings; /* oldest first */
	LIST_ENTRY(account) in_holders;
};

struct account {
	struct account_key key;
	size_t references;
	struct share shares[ACCOUNT_LIMITS];
	size_t sockets[2]; /* its connections and TLS handshakes, by the `excess` of their source */
	size_t endless; /* the number of its endless exchanges */
	struct slice_client time;
	uint64_t pause; /* the pause of the server that `passed` is of */
	size_t passed; /* bytes of requests that it has begun during that */
	UT_hash_handle hh;
};

/* Zeroed memory is empty. It holds no memory without references. */
struct accounts {
	struct account *table;
	size_t totals[ACCOUNT_LIMITS];
	LIST_HEAD(, account) holders[ACCOUNT_LIMITS]; /* the accounts that have holdings */
};

static inline struct account_key account_key_of(const struct source *source)
{
	return (struct account_key){ flow_of_address(&source->ip), STANDING_PLAIN };
}

/* Returns NULL if the client has none. */
struct account *account_find(const struct accounts *all, struct account_key key);
/* Finds or adds one. It stays until the last account_unref(), when its shares must be empty. */
struct account *account_ref(struct accounts *all, struct account_key key);
void account_unref(struct accounts *all, struct account *a);

/* Sets source->excess if the address has `most` connections; 0 is no limit. False: close this one without an answer. */
bool accounts_judge_source(const struct accounts *all, struct source *source, size_t most);
/* Like account_ref() and account_unref(), and they count a socket. */
struct account *account_connect(struct accounts *all, const struct source *source);
void account_disconnect(struct accounts *all, struct account *a, const struct source *source);

/* Changes a part of a share that has no holdings. */
static inline void account_count(
    struct accounts *all, struct account *a, enum limit which, size_t before, size_t after)
{
	assert(which < ACCOUNT_LIMITS && before <= a->shares[which].amount &&
	       a->shares[which].amount <= all->totals[which]);
	a->shares[which].amount += after - before;
	all->totals[which] += after - before;
}

/* limit_admits() for a limit of this size. */
static inline bool account_admits(
    const struct accounts *all, const struct account *a, enum limit which, size_t size, size_t more)
{
	assert(which < ACCOUNT_LIMITS);
	return limit_admits(
	    which, (struct limit_use){ size, all->totals[which], a->shares[which].amount }, more);
}

/* Sets the amount of a holding, which keeps its age. It must keep its account and its limit until the amount is 0. */
void account_hold(
    struct accounts *all, struct account *a, enum limit which, struct holding *h, size_t amount);
/* Returns the account with the largest share, by a look at all that have holdings. NULL: there is none. */
struct account *accounts_largest(const struct accounts *all, enum limit which);
/* These return the owner of a holding. The share must have one. */
void *account_oldest(const struct account *a, enum limit which);
void *account_newest(const struct account *a, enum limit which);

#endif
