#ifndef WORKER_REPLICA_REQUESTS_READS_READ_ASKS_H
#define WORKER_REPLICA_REQUESTS_READS_READ_ASKS_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Bounds the reads that other nodes answer for this one, as reads.h does for its own. Other nodes are asked for only a few big reads
 * at a time, because the size of their results is unknown until they arrive.
 */
void read_asks_init(struct replica *r);

/* Call it once a turn before requests are routed. Routes queued reads that may now ask
 * another node. */
void read_asks_turn(struct replica *r);
/* May this read be passed to another node now? If not, it was queued. */
bool read_asks_admit(struct replica *r, struct pending *p);
/* Another node has answered with a result of this size. Is there room for it? If not, the read was queued again. */
bool read_asks_admit_result(struct replica *r, struct pending *p, size_t bytes);
/* The first notes that another node has answered; the second returns when that happened last. */
void read_asks_note_answer(struct replica *r);
struct instant read_asks_answered_at(const struct replica *r);
/* Has no other node answered for [limits] request? */
bool read_asks_are_stuck(const struct replica *r);

#endif
