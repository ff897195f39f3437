#ifndef WORKER_KV_HISTORY_KEPT_H
#define WORKER_KV_HISTORY_KEPT_H

#include "worker/kv/table/range.h"
#include "worker/kv/history/window_format.h"

/* One revision that the window keeps in memory, with an index of its changes by key. Only recent.c keeps any. */

/* Finds a change within its revision. Locators are sorted by hash, key and offset. The hash comes first, so that a search
 * need not fetch keys from all over the revision. */
struct locator {
	uint32_t hash, offset;
	/* In the first locator of a key: how many revisions later its record was replaced; 0: it is still in the table. */
	uint32_t link;
};

/* The encoded changes follow the locators. Or a pointer to their shared revision (revision_draft.h) does, of which it has a reference. */
struct kept {
	uint64_t wall_ms; /* the caller's */
	uint32_t size : 31; /* of all changes */
	uint32_t is_shared : 1;
	uint32_t count; /* of those of keys */
	uint32_t creations, deletions; /* among them */
	struct locator locators[] __attribute__((counted_by(count)));
};

/* Fills in the numbers of a revision with these encoded changes. False if they are malformed. */
bool kept_measure(struct bytes changes, struct kept *out);
/* Notes that the changes have this size, and will be shared. */
void kept_set_shared(struct kept *head, size_t size);
/* Returns the bytes that a revision with these numbers takes, with all that follows them, but without a shared revision. */
size_t kept_size(const struct kept *k);
/* Makes a revision in `memory`, which has kept_size(head) bytes. Copies the changes. */
struct kept *kept_fill(void *memory, const struct kept *head, struct bytes changes);
/* The same for a head that is shared. Takes a new reference. */
struct kept *kept_fill_shared(void *memory, const struct kept *head, struct blob *revision);
/* Lends that reference; NULL: the revision is not shared. */
struct blob *kept_shared(const struct kept *k);
/* As window_changes_blank(). Nobody else may read a shared revision meanwhile, or need its values later. */
void kept_blank(struct kept *k);

/* Lends the encoded changes. */
struct bytes kept_changes(struct kept *k);
/* Finds the first change of a key that is encoded at `offset` or later. NULL: there is none, and *out may be another key's. */
struct locator *kept_find(struct kept *k, struct bytes key, uint32_t offset, struct window_change *out);
/* Returns how many more keys the range has after the revision than before. */
int64_t kept_growth(struct kept *k, struct range range);

#endif
