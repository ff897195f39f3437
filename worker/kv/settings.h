#ifndef WORKER_KV_SETTINGS_H
#define WORKER_KV_SETTINGS_H

#include "worker/kv/state.h"

/* TABLE_SETTINGS: numbers that are the same on all nodes, and only rise. struct kv has a copy of most. The table also has
 * the rows of quotas (quota/quotas.h). */
#define SETTING_LEVEL "level"
#define SETTING_COMPACTED "compacted"
#define SETTING_MOVED "moved" /* from FEATURE_LEVEL_SESSIONS on */
#define SETTING_ORIGIN "origin" /* no number, but the record of origin.h */
/* From FEATURE_LEVEL_PURGE on, indexes of entries (tokens.h): */
#define SETTING_COMPACTED_AT "compacted-at" /* of the last compaction that was not below an earlier one */
#define SETTING_FORGOTTEN_FOR "forgotten-for" /* the same, once no remembered answer has its values */
#define SETTING_FORGOTTEN_BELOW "forgotten-below" /* the answers of earlier entries have no values */

/* Reads a setting from the table; 0 if it has none. */
enum err setting_read(struct table *t, struct buf *scratch, const char *name, uint64_t *value);
/* Raises a setting to *value, as a change of the entry being applied. If it is higher already, sets *value to it. */
enum err setting_raise(struct kv *kv, const char *name, uint64_t *value, struct kv_changes *changes);
/* Puts the written settings into effect. Call it at the start, and after a change of TABLE_SETTINGS was written. */
enum err settings_load(struct kv *kv);

#endif
