#ifndef WORKER_RAFT_THRIFT_H
#define WORKER_RAFT_THRIFT_H

#include "worker/raft/core.h"

/*
 * While writes follow each other, the leader sends each at once only to a majority, and to the members whose clients wait for it
 * (docs/decisions/0035). The others get several entries in one append, and sync them together. This only delays messages, so no
 * rule of the algorithm depends on it.
 */

/* This node has become the leader. */
void thrift_begin(struct raft *r, struct instant now);
/* The member has asked for a read index. */
void thrift_note_read(const struct raft *r, struct progress *p);
/* An append is being made for the member. */
void thrift_note_append(const struct raft *r, struct progress *p);

/* May the entries and the commit index that this member lacks wait? */
bool thrift_holds(const struct raft *r, const struct progress *p);
/* Returns a member that must get its held entries, because no majority has been sent them; NULL if there is none. */
struct progress *thrift_find_needed(const struct raft *r);
/* Call it when all appends that are due have been made. */
void thrift_watch_majority(struct raft *r);

/* Stops holding entries for a while if the chosen majority is late. */
void thrift_tick(struct raft *r, struct instant now);
/* When that majority is late, or something that is held must leave. */
struct instant thrift_deadline(const struct raft *r);

#endif
