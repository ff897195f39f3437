#ifndef WORKER_ETCDFILE_KEY_CENSUS_H
#define WORKER_ETCDFILE_KEY_CENSUS_H

#include "worker/etcdfile/bolt_reader.h"

/* What a pass knows of etcd's keys without asking a builder. It takes 24 bytes for each row of the database, and keeps no values. */
struct key_census;

/* Borrows the database. NULL: the log begins without any keys. */
struct key_census *key_census_new(const struct bolt *db);
/* Accepts NULL. */
void key_census_free(struct key_census *c);

/* Takes the rows of keys, in their order. `is_compacted`: its revision is at or before the last compaction. `tree_bytes`: what it
 * takes in the state's B-tree. */
void key_census_add_row(
    struct key_census *c, const Etcd__KeyValue *kv, bool deletes, bool is_compacted, uint32_t tree_bytes);
/* Hashes the keys that are present now, and those that were at the compaction. Their past does not count. Returns the `tree_bytes`
 * of all rows but the largest of each key. More rows may follow, and then only *sum is right. */
uint64_t key_census_finish(struct key_census *c, uint64_t *sum, uint64_t *compacted_sum);

/* Notes that an entry of the log may have attached this key. */
void key_census_attach(struct key_census *c, uint64_t lease, struct bytes key);
/* Does `test` hold for each key that the lease has in the database, or may have got since? The first call reads the database. */
bool key_census_each_attached(
    struct key_census *c, uint64_t lease, bool (*test)(void *arg, struct bytes key), void *arg);

#endif
