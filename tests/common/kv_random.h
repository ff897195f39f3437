#ifndef TESTS_COMMON_KV_RANDOM_H
#define TESTS_COMMON_KV_RANDOM_H

#include "common/random.h"
#include "worker/kv/kv.h"

/* Appends a random encoded command: all kinds of steps and guards, nested, with and without tokens. It uses few keys,
 * so that commands interact. Now and then it is malformed. */
void kv_random_command(struct random *r, struct buf *out);

/* Appends a random encoded transaction that only reads. */
void kv_random_read(struct random *r, struct buf *out);

/* Appends a random encoded transaction that also uses what FEATURE_LEVEL_REVISIONS brings, for a state at this revision,
 * and what FEATURE_LEVEL_ETCD brings if `level` has it. It reads at most KV_RANDOM_PAST revisions back. */
void kv_random_txn(struct random *r, uint64_t revision, bool writes, unsigned level, struct buf *out);
#define KV_RANDOM_PAST 200

#endif
