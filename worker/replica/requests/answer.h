#ifndef WORKER_REPLICA_REQUESTS_ANSWER_H
#define WORKER_REPLICA_REQUESTS_ANSWER_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/* Each request gets exactly one answer. It goes to the HTTP worker that sent the request, or to the node that passed
 * it on. */

void answer_init(struct replica *r);
void answer_fini(struct replica *r);

/* Sends the answer and frees the request. */
void answer_by(struct replica *r, struct pending *p, struct ipc_answer *a);
void answer_error(struct replica *r, struct pending *p, enum err e, enum applied applied, const char *text);
/* The same for a request that a limit refuses. Nothing was applied. */
void answer_refusal(struct replica *r, struct pending *p, enum limit which, enum err e, const char *text);
void answer_result(struct replica *r, struct pending *p, struct bytes result, uint64_t revision);
/* Answers with the status of this node and of all members. */
void answer_status(struct replica *r, struct pending *p);

/* A request that never waits: it is answered at the end of the turn. */
struct prompt {
	uint32_t client;
	uint64_t id;
	enum err error; /* ERR_OK: the answer is the status */
	bool unled; /* the request had to wait for a leader */
	const char *text; /* explains the error; NULL: nothing to add */
	struct kv_caller caller; /* who gets the status (admin/hash_digest.h) */
	enum limit refused_by;
};
/* Copies the text. */
void answer_at_turn_end(struct replica *r, const struct prompt *p);
/* Call it as the last step of a turn: sends all these answers. `can_judge` is gate_can_judge(). */
void answer_turn(struct replica *r, bool can_judge);
/* Drops the answers of a client that has gone. */
void answer_forget(struct replica *r, uint32_t client);
/* The number of answers that wait for the end of the turn. */
size_t answer_count(const struct replica *r);

/* The time since this node heard from the leader. 0 on the leader and without a cluster; UINT64_MAX: never. */
uint64_t leader_age_ms(const struct replica *r);

#endif
