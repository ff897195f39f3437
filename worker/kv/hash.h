#ifndef WORKER_KV_HASH_H
#define WORKER_KV_HASH_H

#include "worker/kv/kv.h"

/* XXH3 with 128 bits. It detects accidental differences, but an attacker can construct collisions. */

struct kv_hash hash_bytes(struct bytes b);
bool hash_equal(struct kv_hash a, struct kv_hash b);

/* Returns a record's share of the state hash: the hash of (table u8, size of the key u32, key, record). A stub has that of its
 * record in it. A record is hashed as if it had no author, or the hash would confirm a guess of that name. */
struct kv_hash hash_share(enum kv_table table, struct bytes key, struct bytes row);
/* The same for a record of TABLE_KEYS whose value does not follow its head in memory. */
struct kv_hash hash_share_of_parts(struct bytes key, struct bytes head, struct bytes value);
/* Adds that share to the state hash, or removes it. */
void hash_add(struct kv_hash *sum, enum kv_table table, struct bytes key, struct bytes row);
void hash_add_share(struct kv_hash *sum, struct kv_hash h);
void hash_subtract(struct kv_hash *sum, enum kv_table table, struct bytes key, struct bytes row);

#endif
