#ifndef WORKER_KV_BUILDER_H
#define WORKER_KV_BUILDER_H

#include "worker/kv/kv.h"
#include "worker/kv/table/range.h"

/*
 * Builds a state from the records and leases of another store, in a node's table or for an image that a restore takes. Records keep
 * their revisions. The caller checks them against the limits of kv.h. Errors are the table's; after one, the builder can only
 * be freed.
 */
struct builder;

/* Borrows an empty table, of which it needs only get, put, remove and scan. */
struct builder *builder_new(struct table *t);
/* Accepts NULL. */
void builder_free(struct builder *b);

/* Replaces what the key had. Its lease need not be known yet. */
enum err builder_put(struct builder *b, const struct kv_record *r);
/* An absent key is no error. */
enum err builder_delete(struct builder *b, struct bytes key);
uint64_t builder_keys(const struct builder *b);
/* The record is borrowed until the builder is used again. ERR_NOT_FOUND. */
enum err builder_get(struct builder *b, struct bytes key, struct kv_record *out);
/* Appends the keys of a range, each as wire bytes, up to about a MiB. With a lease, only its keys count. */
enum err builder_list(struct builder *b, uint64_t lease, struct range range, struct buf *keys);

/* Begins a revision, or with 0 changes that belong to none. Lends the changes (window.def) of the one before until the next change. */
struct bytes builder_begin_revision(struct builder *b, uint64_t revision);
/* Writes any record of an image, or with an empty one deletes it. */
enum err builder_set(struct builder *b, enum kv_table table, struct bytes key, struct bytes record);
enum err builder_set_origin(struct builder *b, const struct kv_origin *origin);
struct kv_hash builder_hash(const struct builder *b);

/* Adds a lease, or replaces it. */
enum err builder_grant(struct builder *b, uint64_t id, uint64_t ttl_ms);
/* ERR_NOT_FOUND if it was not granted. */
enum err builder_find_lease(struct builder *b, uint64_t id);
/* Its keys stay. */
enum err builder_revoke(struct builder *b, uint64_t id);
/* Leaves all its keys without a lease, and adds their number to *keys. */
enum err builder_detach(struct builder *b, uint64_t id, uint64_t *keys);
uint64_t builder_leases(const struct builder *b);
/* Advances *id to the next lease that has keys and was not granted, or else to 0. Begin with 0. */
enum err builder_next_missing_lease(struct builder *b, uint64_t *id);

/* Completes the state, which kv_open() can then take. `meta` needs no hash, and its level is a minimum. Nothing can be added afterwards. */
enum err builder_finish(struct builder *b, struct kv_meta meta);
/* In place of that, passes the image to `sink`, piece by piece. No lease may be missing, and no record may be newer than `revision`. Nothing can be
 * added afterwards. ERR_DAMAGED: the table has not kept what it was given, so the image is worthless. */
enum err builder_write(struct builder *b, uint64_t cluster, uint64_t revision,
    void (*sink)(void *arg, struct bytes piece), void *arg);

#endif
