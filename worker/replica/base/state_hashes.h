#ifndef WORKER_REPLICA_BASE_STATE_HASHES_H
#define WORKER_REPLICA_BASE_STATE_HASHES_H

#include "worker/kv/kv.h"
#include "worker/raft/quorum.h"

/*
 * Decides whether all members of a cluster have the same state. Every node notes the hash of its state at the same
 * indexes, and a leader collects them as votes. The hash that a majority of all voters holds is right. Pure: no time,
 * no messages.
 */
struct state_hash {
	uint64_t index;
	struct kv_hash hash;
	bool copy; /* the state came by an image and is not confirmed yet; used only in members' reports */
};

#define STATE_HASHES_KEPT 8

/* The last ones of one node, in order of index. */
struct state_hashes {
	struct state_hash list[STATE_HASHES_KEPT];
	size_t count;
};

bool state_hash_is(const struct state_hash *p, struct kv_hash hash);
/* Replaces the hash with the same index, if there is one. When the list is full, the lowest index is dropped. */
void state_hashes_add(struct state_hashes *s, struct state_hash p);
/* NULL if none is kept for this index. */
const struct state_hash *state_hashes_find(const struct state_hashes *s, uint64_t index);
/* Its index is 0 if the list is empty. */
struct state_hash state_hashes_last(const struct state_hashes *s);

/* The members' reports. Those of learners are kept, too, but don't count. */
struct hash_votes {
	struct {
		uint64_t id;
		struct state_hashes said;
	} members[RAFT_MEMBERS_MAX];
	size_t count;
};

/* Notes a report, which may replace an earlier one. False if there is no space for another member. */
bool hash_votes_say(struct hash_votes *t, uint64_t member, struct state_hash p);
/* Forgets the reports of all other members. */
void hash_votes_keep(struct hash_votes *t, const uint64_t *members, size_t count);

enum hash_votes_verdict {
	HASH_VOTES_OPEN, /* voters that have not reported this index yet can still decide it */
	/* A majority of all voters holds this value, not counting copies; in a joint configuration, a majority of
	 * each half. Or every voter holds it. */
	HASH_VOTES_AGREED,
	HASH_VOTES_SPLIT, /* no value can reach a majority any more */
};

/* HASH_VOTES_AGREED: sets *right to the value of the majority. */
enum hash_votes_verdict hash_votes_judge(
    const struct hash_votes *t, const struct quorum *q, uint64_t index, struct state_hash *right);

struct hash_votes_outcome {
	struct state_hash agreed; /* the last AGREED index; 0 if there is none */
	uint64_t split; /* the last SPLIT index after it; 0 if there is none */
	uint64_t unclear; /* the last OPEN index after it at which voters differ; 0 if there is none */
};
/* Looks at all indexes that any voter has reported. */
struct hash_votes_outcome hash_votes_outcome(const struct hash_votes *t, const struct quorum *q);

#endif
