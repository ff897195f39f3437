#ifndef WORKER_RAFT_ELECTION_H
#define WORKER_RAFT_ELECTION_H

#include "worker/raft/core.h"

/* Elections (§3.4, §3.6.1, §6.2, §9.6). */

void become_follower(struct raft *r, uint64_t term, uint64_t leader, struct instant now);
void reset_election(struct raft *r, struct instant now);
/* Term and vote have become durable. If that was slow, the election gets more time. */
void prolong_election(struct raft *r, struct instant now);
/* Starts an election with a pre-vote, if this node may become leader. */
void stand(struct raft *r, struct instant now);
/* Has this node heard from a leader within the election timeout? */
bool leader_is_heard(const struct raft *r, struct instant now);
void on_prevote(struct raft *r, const struct raft_message *m, struct instant now);
void on_prevote_answer(struct raft *r, const struct raft_message *m, struct instant now);
void on_vote(struct raft *r, const struct raft_message *m, struct instant now);
void on_vote_answer(struct raft *r, const struct raft_message *m, struct instant now);
void on_timeout_now(struct raft *r, const struct raft_message *m, struct instant now);
void count_own_vote(struct raft *r, struct instant now);

#endif
