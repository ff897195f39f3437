#ifndef WORKER_REPLICA_REQUESTS_READS_READ_ACCOUNTS_H
#define WORKER_REPLICA_REQUESTS_READS_READ_ACCOUNTS_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"
#include "worker/replica/requests/reads/result_holders.h"

/*
 * Each requester, an HTTP worker or another node, has an account of the results that it has not received yet, and queues of
 * the reads that wait for room. In each queue the clients take turns. With n accounts in use, each has an n-th of [limits] result_bytes as its share.
 *
 * Results of any size may fill the share. A further quarter is for smaller ones: the less is left of it, the smaller they must
 * be. Those of READ_SMALL_BYTES always pass, because clients that have stopped reading must not stop the others. If some clients
 * have filled the share, those that hold little of it may have results of any size, up to half a share more.
 */
#define READ_SMALL_BYTES ((size_t)16 * 1024)

enum read_queue {
	QUEUE_PROMPT,
	QUEUE_GET,
	QUEUE_GET_AGAIN, /* gets that a job has left undone */
	QUEUE_BIG, /* the size of the result is not known */
	QUEUE_LARGE, /* a result was dropped for its size */
	QUEUE_ASK_GET, /* the last three are for reads that another node answers */
	QUEUE_ASK_BIG,
	QUEUE_ASK_LARGE,
	QUEUE_COUNT
};

struct read_account {
	TAILQ_ENTRY(read_account) entry;
	uint32_t client; /* an HTTP worker's number */
	uint64_t remote; /* the node that asked instead; 0: an HTTP worker */
	struct fair_queue *queues[QUEUE_COUNT]; /* NULL until they are needed */
	uint64_t served[QUEUE_COUNT]; /* orders the accounts by when the lane last worked for that queue */
	size_t share;
	struct result_holders holders; /* of results above READ_SMALL_BYTES */
	/* The remaining fields are as of the last read_account_judge(). */
	size_t unsent;
	size_t small_bytes; /* a result of this size need not wait for room in the share */
	bool takes_small, takes_big;
	struct instant lacked_small, lacked_big; /* until when each of these was last false */
	/* A further large result would delay other clients' answers, so big reads wait a moment. */
	bool is_crowded;
};

TAILQ_HEAD(read_accounts, read_account); /* in round-robin order: the first is next */

/* Finds or makes the account of a read. */
struct read_account *read_account_of(
    const struct replica *r, struct read_accounts *all, const struct pending *p);
/* Returns a queue of the account, and makes it if necessary. */
struct fair_queue *read_account_queue(struct read_account *a, enum read_queue queue);
/* Returns the read whose turn it is in a queue; NULL if that is empty. */
struct pending *read_account_first(const struct read_account *a, enum read_queue queue);
/* Drops the account of an HTTP worker, none of whose reads waits. */
void read_accounts_forget(struct read_accounts *all, uint32_t client);
void read_accounts_clear(struct read_accounts *all);

/* Divides the budget, and judges all accounts. */
void read_accounts_judge(const struct replica *r, struct read_accounts *all);
/* Judges one account by the results that its requester has not received at this moment. */
void read_account_judge(const struct replica *r, struct read_account *a);
/* Is there room for a result of any size for this client, although others have filled the share? */
bool read_account_spares(const struct read_account *a, uint64_t flow);
/* Have the clients left the whole share untaken? */
bool read_account_is_full(const struct read_account *a);
/* Have they left the further quarter untaken too? */
bool read_account_is_overdrawn(const struct read_account *a);

#endif
