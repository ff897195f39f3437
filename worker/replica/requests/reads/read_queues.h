#ifndef WORKER_REPLICA_REQUESTS_READS_READ_QUEUES_H
#define WORKER_REPLICA_REQUESTS_READS_READ_QUEUES_H

#include "worker/replica/requests/reads/read_accounts.h"

/* Reads that wait in the queues of their accounts (read_accounts.h), and the order in which they leave. */
void read_queues_init(struct replica *r);
void read_queues_fini(struct replica *r);
/* The client has gone, and none of its reads waits any more. */
void read_queues_forget(struct replica *r, uint32_t client);

/* Finds or makes the account of a read. */
struct read_account *read_queues_account(struct replica *r, const struct pending *p);
/* Puts the read into this queue of its account: behind the others of its client or, with `first`, before them. */
void read_queues_add(struct replica *r, struct pending *p, enum read_queue queue, bool first);
/* Queues a read whose result was dropped for its size. It is read again when there is room for any result. */
void read_queues_defer(struct replica *r, struct pending *p, enum read_queue queue);
/* Answers a queued read whose time is up. */
void read_queues_refuse(struct replica *r, struct pending *p);

/* Call it when a queued read goes, before it moves to its next stage. */
void read_queues_take(struct replica *r, struct pending *p);
/* Charges the client for what the state lane has done for a read, in the queue that it came from. */
void read_queues_charge(struct replica *r, struct pending *p, uint32_t work_us);
/* How much more work the client of a queued read has caused lately than the others. */
uint64_t read_queues_debt_us(const struct pending *p);

/* Returns the read whose turn it is in two queues together; NULL if both are empty. */
struct pending *read_queues_first_of(
    const struct read_account *a, enum read_queue big, enum read_queue large);
/* Returns the first read of this queue whose client has room although the share is full (read_account_spares()), or NULL. */
struct pending *read_queues_first_spared(const struct read_account *a, enum read_queue queue);
/* Returns the read of `big` that should be tried out of turn now, or NULL. */
struct pending *read_queues_trial(
    const struct replica *r, const struct read_account *a, enum read_queue big, enum read_queue large);

/* Returns the read of this account that may go now, or NULL. */
typedef struct pending *read_choice(const struct replica *r, const struct read_account *a);
/* Asks the accounts in turns, so that a busy one can't delay the others. The read stays queued. NULL: none may go now. */
struct pending *read_queues_next(struct replica *r, read_choice *choose);
/* Begins the next round with the account whose choice is in the queue that was served longest ago. */
void read_queues_begin_round(struct replica *r, read_choice *choose);

#endif
