#ifndef WORKER_KV_HISTORY_FEED_H
#define WORKER_KV_HISTORY_FEED_H

#include "worker/kv/kv.h"

/* A copy of the changes of keys and locks that some entries have made, on its way from the state lane to the watches. It has all keys,
 * but only the first few MiB of records. The keys of deleted ranges stay in their shared revisions (revision_draft.h). Zeroed memory is an empty feed. */
struct feed {
	uint64_t first, last; /* the revisions that it has; 0: none */
	size_t count;
	uint64_t sought_bytes; /* of the replaced records that it has tried to load */
	struct buf places; /* a struct feed_place for each change */
	struct buf changes; /* those that are copied */
	struct buf shared; /* a struct blob * for each shared revision, of which it has a reference */
};

void feed_free(struct feed *f);
/* Adds the changes of the entry that was written last. `previous`: a watch wants replaced records, so their values are added
 * where they are cached. Errors are those of values.h. */
enum err feed_add(struct feed *f, struct kv *kv, const struct kv_changes *changes, bool previous);
/* Borrows the key of a change. */
struct bytes feed_key(const struct feed *f, size_t i);
/* Appends a kv_events of about `bytes` for a watch that wants nothing outside the changes `from` to `to`, both included. If
 * it ends before f->last, the rest must be read from the window. */
void feed_read(const struct feed *f, size_t from, size_t to, const struct kv_watch *watch, bool hides_authors,
    size_t bytes, struct buf *out);

#endif
