#ifndef WORKER_KV_BUILDER_H
#define WORKER_KV_BUILDER_H

#include "worker/kv/kv.h"

/*
 * Builds a state from the records and leases of another store, and writes it as an image that a restore takes. Records keep
 * their revisions. The caller checks them against the limits of kv.h. Errors are the table's; after one, the builder can only
 * be freed.
 */
struct builder;

/* Borrows an empty table, of which it uses only get, put, remove and scan. */
struct builder *builder_new(struct table *t);
/* Accepts NULL. */
void builder_free(struct builder *b);

/* Replaces what the key had. Its lease need not be known yet. */
enum err builder_put(struct builder *b, const struct kv_record *r);
/* An absent key is no error. */
enum err builder_delete(struct builder *b, struct bytes key);
uint64_t builder_keys(const struct builder *b);

/* Adds a lease, or replaces it. */
enum err builder_grant(struct builder *b, uint64_t id, uint64_t ttl_ms);
uint64_t builder_leases(const struct builder *b);
/* Advances *id to the next lease that has keys and was not granted, or else to 0. Begin with 0. */
enum err builder_next_missing_lease(struct builder *b, uint64_t *id);

/* Passes the image to `sink`, piece by piece. No lease may be missing, and no record may be newer than `revision`. Nothing can be
 * added afterwards. ERR_DAMAGED: the table has not kept what it was given, so the image is worthless. */
enum err builder_write(struct builder *b, uint64_t cluster, uint64_t revision,
    void (*sink)(void *arg, struct bytes piece), void *arg);

#endif
