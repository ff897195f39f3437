#ifndef WORKER_REPLICA_REQUESTS_READS_READS_H
#define WORKER_REPLICA_REQUESTS_READS_READS_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Decides which reads are executed next. A result takes memory until its client has received it, so the number of
 * reads is bounded by the bytes of their results (read_accounts.h). The other reads wait until their time is up. Their
 * clients take turns, by the work that their reads have caused on the state lane.
 *
 * A read is *big* unless it just gets one present record. The size of a result is known only after the read. So where there is
 * no room for a large result, the read is *tried*: a small result is answered, and a large one is dropped and read again when
 * there is room. Gets are tried at once. Big reads are tried if they would have to wait for long, the newest first.
 *
 * Renewals and looks at a lock are *prompt*. Their results are tiny, and they wait for no account, because a lease must not
 * end for the sake of a slow reader.
 *
 * The lane stops reading when the results that the loop has not taken yet reach a bound of their own. The remaining
 * reads come back and are next. A result larger than that bound is read when no other result waits. read_asks.h
 * bounds the reads that other nodes answer.
 */
void reads_init(struct replica *r);
void reads_fini(struct replica *r);

/* Is this a renewal or a look at a lock? The txn need not have been checked. */
bool reads_is_prompt(struct bytes txn);
/* Sets `big`, `prompt` and `timed` of a new read. A timed read is always linearizable. */
void reads_classify(struct pending *p);

/* Has the state lane had reads for [limits] request, and returned none? */
bool reads_are_stuck(const struct replica *r);

/* Call it once a turn. Submits the reads that wait for nothing else to the state lane, within the limits. */
void reads_turn(struct replica *r);

#endif
