#ifndef TESTS_COMMON_AGREEMENT_CASE_H
#define TESTS_COMMON_AGREEMENT_CASE_H

#include "tests/common/replica_alone.h"

/* A replica that follows n2 or leads, and the messages by which it compares its state with the others'. */
#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define EVERY ALONE_HASH_EVERY
#define ELECTION_MS 500
#define PATIENCE_MS (10 * ELECTION_MS)
#define TERM 2

size_t count_to(const struct alone *a, enum peer_type type, uint64_t to);
/* The last frame of this type to this node, behind its type. */
struct reader last_to(const struct alone *a, enum peer_type type, uint64_t to);
struct peer_hash last_hash(const struct alone *a, uint64_t to);
struct peer_agreed last_agreed(const struct alone *a, uint64_t to);
void hear_agreed(struct alone *a, uint64_t from, struct peer_agreed m);
/* `wrong` is what the sender's state differs by. */
void hear_hash(struct alone *a, uint64_t from, struct peer_hash m, uint64_t wrong);
void expect_outcome(const struct alone *a, uint64_t id, enum err e, enum applied applied);
struct told {
	uint64_t agreed, disputed;
	bool quarantined;
};

struct told status_of(struct alone *a);
struct alone *new_follower(void);
void apply(struct alone *a, size_t count);
struct alone *follower_at(uint64_t index);
struct peer_agreed right_at(struct peer_hash mine, uint64_t wrong);
/* Its log is at EVERY, and so is its state; *mine is what that has. */
struct alone *leader_at_point(struct peer_hash *mine);

#endif
