#ifndef WORKER_KV_HISTORY_WINDOW_FORMAT_H
#define WORKER_KV_HISTORY_WINDOW_FORMAT_H

#include "common/wire.h"

/* The revisions and changes of the window, as window.def encodes them. */

/* Numbers are on disk: never reused. */
enum window_change_kind : uint8_t { WINDOW_PUT = 0, WINDOW_DELETE = 1, WINDOW_LOCK = 2 };

#define WIRE_TABLE "worker/kv/history/window.def"
#define WIRE_PREFIX window
#include "common/wire_declare.h"

/* A change of one key or lock. Its codec is like those of window.def. It is written by hand, because the byline came later. */
struct window_change {
	enum window_change_kind kind;
	struct bytes key;
	struct bytes old_record; /* empty: the key was absent */
	struct bytes new_record; /* only of a lock */
	struct bytes
	    byline; /* encoded. Only the first change of a revision has it, and it counts for all of them */
};
void window_change_put(struct buf *b, const struct window_change *m);
bool window_change_get(struct reader *r, struct window_change *m);

#define WINDOW_CHANGE_HEAD_BYTES                                                                             \
	9 /* an encoded change of a key without that key, its old record and a byline */
#define WINDOW_REVISION_HEAD_BYTES 28 /* an encoded window_revision without its changes */

/* Appends what an encoded revision has before its changes, if those have `size` bytes. Only the time of day follows them. */
void window_revision_put_before(struct buf *to, const struct window_revision *revision, size_t size);
/* Lends the changes of a well-formed encoded revision. */
struct bytes window_revision_changes(struct bytes encoded);

/* Whose window it is. */
struct window_owner {
	uint64_t cluster, incarnation;
};

/* Could a revision have made this change? Does not look into its records. */
bool window_change_is_valid(const struct window_change *c);
/* Returns 1 if a change of a key creates it, -1 if it deletes it, else 0. */
int window_change_growth(enum window_change_kind kind, struct bytes old_record);
/* Was the key of this record created at or before a revision? False for empty bytes. True for a malformed record, so that whoever
 * reads it meets the error. */
bool window_was_created_by(struct bytes record, uint64_t revision);

/* Can the values that these encoded changes have replaced be blanked? Not if an event of their revision needs one, because it has
 * changed a key twice. */
bool window_changes_can_blank(struct bytes changes, uint64_t revision);
/* Overwrites those values with zeros. Values in value files are not touched. */
void window_changes_blank(uint8_t *changes, size_t size);

/* Returns the first of these encoded changes, which must be well-formed. It borrows from them. */
struct window_change window_first_change(struct bytes changes);

/* Times of day are known from some revision on. Returns that revision, once `next` has followed one with this time. A clock
 * that was set back was wrong before, so the earlier times no longer count. */
uint64_t window_timed_after(uint64_t timed_from, uint64_t last_wall_ms, const struct window_revision *next);

#endif
