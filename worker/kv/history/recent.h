#ifndef WORKER_KV_HISTORY_RECENT_H
#define WORKER_KV_HISTORY_RECENT_H

#include "worker/kv/history/window.h"

/*
 * The newer part of the window, which lies in memory. Only window.c uses it. Each function does for this part what the one of
 * the same name in window.h does for the whole. Here, a revision outside the part is a bug (asserted).
 *
 * A record names the revision that wrote it, and that revision has the record before. So the versions of a key form a chain,
 * which begins in the table. A deletion breaks the chain, so deletions are also kept in a tree, by key and revision.
 */
struct recent;

struct recent *recent_new(uint64_t revision);
void recent_free(struct recent *w);
struct window_extent recent_extent(const struct recent *w);

void recent_set_limit(struct recent *w, uint64_t bytes);
enum err recent_record(
    struct recent *w, uint64_t time_ms, uint64_t wall_ms, struct kv_changes *changes, struct table *t);
bool recent_append(struct recent *w, const struct window_revision *revision);
void recent_reset_timed(struct recent *w, uint64_t revision, uint64_t wall_ms);
void recent_drop_below(struct recent *w, uint64_t revision);
/* Returns the last revision that was made before this log time, or else the base. */
uint64_t recent_last_older(const struct recent *w, uint64_t time_ms);

/* Returns a new reference to a shared revision (revision_draft.h). NULL: this one is not shared. */
struct blob *recent_share(const struct recent *w, uint64_t revision);
/* As kept_blank(). */
void recent_blank(struct recent *w, uint64_t revision);

uint64_t recent_time_ms(const struct recent *w, uint64_t revision);
struct window_revision recent_at(const struct recent *w, uint64_t revision);
enum err recent_find_written(
    const struct recent *w, uint64_t revision, struct bytes key, size_t end, struct bytes *record);
enum err recent_rewind(
    const struct recent *w, uint64_t revision, struct bytes key, struct bytes *record, uint64_t *undos);
uint64_t recent_unchanged_until(
    const struct recent *w, uint64_t revision, struct bytes key, struct bytes record);
/* Here `revision` may lie outside the part. With 0, any deleted key counts. */
bool recent_find_deleted(
    const struct recent *w, uint64_t revision, struct range range, bool reverse, struct bytes *key);
int64_t recent_growth(const struct recent *w, uint64_t revision, struct range range, uint64_t *undos);

uint64_t recent_timed_from(const struct recent *w);
uint64_t recent_wall_ms(const struct recent *w, uint64_t revision);
/* Takes the time of day of the base, if that alone was unknown and the later times agree with it. */
void recent_date_base(struct recent *w, uint64_t wall_ms);

/* Finds the record that a key had before a revision that has changed it. ERR_COMPACTED: the revision has no such change. */
enum err recent_find_replaced(
    const struct recent *w, uint64_t revision, struct bytes key, struct bytes *record);
/* Returns the last revision up to this one that has deleted the key; 0: none. */
uint64_t recent_last_deletion(const struct recent *w, uint64_t revision, struct bytes key);

#endif
