#ifndef WORKER_KV_META_H
#define WORKER_KV_META_H

#include "worker/kv/record.h"

/* TABLE_META: facts about the state that concern this node alone. `scratch` is a working buffer. */

/* How far the state has come. *meta is left unchanged if the table has no record of it. */
enum err meta_load(struct table *t, struct buf *scratch, struct kv_meta *meta);
enum err meta_store(struct table *t, struct buf *scratch, const struct kv_meta *meta);
/* The revision that the state will have after the next entry, which does or does not change a key. */
uint64_t meta_next_revision(const struct kv_meta *meta, bool changes_key);

/* The time of day of the state's revision; 0: unknown. It outlasts the window, which may be empty. */
enum err wall_time_load(struct table *t, struct buf *scratch, uint64_t *wall_ms);
enum err wall_time_store(struct table *t, struct buf *scratch, uint64_t wall_ms);

/* The revision up to which the window has dropped the past for its age; 0: none. */
enum err aged_floor_load(struct table *t, struct buf *scratch, uint64_t *revision);
enum err aged_floor_store(struct table *t, struct buf *scratch, uint64_t revision);

/* Marks of the whole state, by their keys. */
#define MARK_COPY "image" /* it came by an image, and kv_confirm() has not been called since */
#define MARK_QUARANTINE "distrust" /* it must not be trusted; the text says why */
#define MARK_DISPUTE "dispute" /* no majority of the voters had one state at the mark's index */

/* If the table has no such mark, *there is false and *mark is unchanged. The mark's text is borrowed from `scratch`. */
enum err mark_load(
    struct table *t, struct buf *scratch, const char *key, struct mark_record *mark, bool *there);
enum err mark_store(struct table *t, struct buf *scratch, const char *key, uint64_t index, struct bytes text);
enum err mark_remove(struct table *t, const char *key);

#endif
