#ifndef WORKER_API_ETCD_LOCKS_QUEUE_H
#define WORKER_API_ETCD_LOCKS_QUEUE_H

#include "worker/api/etcd/rpc/grpc.h"

/*
 * The queue of a lock or an election, as etcd's clients build it. Each contender has a key: the name, a slash, and its lease in
 * hexadecimal. The key that was created first holds the lock, or leads.
 */

/* Appends what the keys of this name begin with. Fails if they could have more than `key_bytes_max` bytes. */
enum grpc_code queue_parse_name(struct bytes name, size_t key_bytes_max, struct buf *prefix, struct buf *why);

/* These append a step whose result is one record, or none. `flags` may be KV_KEYS_ONLY. */
void queue_put_first_step(struct buf *steps, struct bytes prefix, uint8_t flags);
/* The key that was created last before this revision, without its value. */
void queue_put_predecessor_step(struct buf *steps, struct bytes prefix, uint64_t create);
/* Reads the next result of `steps`, and borrows its first record. That is zeroed if there is none. */
struct kv_record queue_next_record(struct reader *steps);

/* Makes the operation a read of the first record. */
void queue_read_first(struct operation *op, struct bytes prefix);

/* The failure of a call that would wait on a stuck node. It needs no `hasleader`, because the queue moves on at the other nodes. */
enum grpc_code queue_fail_stuck(struct buf *why);

#endif
