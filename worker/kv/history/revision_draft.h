#ifndef WORKER_KV_HISTORY_REVISION_DRAFT_H
#define WORKER_KV_HISTORY_REVISION_DRAFT_H

#include "worker/kv/history/kept.h"

/*
 * Encodes the changes of an entry as a revision of the window.
 *
 * An entry with deleted ranges (changes.h) makes a *shared* revision: a blob with one encoded window_revision. That is the only copy of
 * the deleted keys in memory. The window, the feed and the archive's draft all refer to it (docs/decisions/0070).
 */

/* Appends the listed changes of keys and locks. False: they have more than `most` bytes, and only some were appended. */
bool revision_draft_listed(const struct kv_changes *changes, size_t most, struct buf *to);

/* Fills in the numbers of the shared revision of these changes. False: it is larger than WINDOW_REVISION_BYTES_MAX. */
bool revision_draft_measure(const struct kv_changes *changes, struct kept *out);
/* Makes the shared revision, and gives it to the changes. `head` has its number and times. Without `has_records` it has no old
 * records. That is enough for the feed, but not for the window. The table must still have their rows; errors are its. */
enum err revision_draft_share(
    struct kv_changes *changes, struct table *t, struct window_revision head, bool has_records);

#endif
