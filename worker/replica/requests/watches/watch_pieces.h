#ifndef WORKER_REPLICA_REQUESTS_WATCHES_WATCH_PIECES_H
#define WORKER_REPLICA_REQUESTS_WATCHES_WATCH_PIECES_H

#include "worker/kv/format/format.h"

/*
 * Pieces of events, and a cache of the last that were read from the window. Equal watches tend to fall behind together. One of them
 * then reads, and the others take its piece (docs/decisions/0031). Zeroed memory is an empty cache.
 */
#define PIECE_CACHE_ENTRIES 8
/* A larger piece is neither cached nor shared, because each HTTP worker keeps the last few. */
#define PIECE_SHARED_BYTES_MAX ((size_t)128 * 1024)

/* A kv_events that is known to be well-formed. */
struct piece {
	struct bytes encoded;
	uint64_t revision;
	uint32_t part;
	bool
	    hides_authors; /* so it is only for watches that may not see them, and otherwise only for those that may */
	uint64_t events;
	uint64_t shared; /* for ANSWER.shared; 0: no second watch has got it */
};

struct piece_cache {
	struct cached_piece {
		struct kv_watch read_for; /* with the position before the piece; borrows from `bytes` */
		struct piece piece; /* likewise */
		struct buf bytes; /* empty: the entry is free */
		uint64_t used;
	} entries[PIECE_CACHE_ENTRIES];
	uint64_t uses, swept; /* count each use, and tell that count at the last sweep */
	uint64_t shared; /* the last such number */
};

/* Borrows `encoded`. Returns false, and zeroes *out, if it is malformed. */
bool piece_check(struct bytes encoded, bool hides_authors, struct piece *out);
/* Do the two want the same events, apart from their positions? */
bool piece_suits_both(const struct kv_watch *a, const struct kv_watch *b);
/* Call it before a piece of whole revisions goes to a further watch. */
void piece_share(struct piece_cache *c, struct piece *p);

/* Copies the piece, if it is worth that. */
void piece_cache_keep(struct piece_cache *c, const struct kv_watch *read_for, const struct piece *p);
/* Returns the piece that takes the watch furthest, or NULL. It is valid until the next call. */
const struct piece *piece_cache_find(struct piece_cache *c, const struct kv_watch *w, bool hides_authors);
/* Drops what was not used since the last call. */
void piece_cache_sweep(struct piece_cache *c);
void piece_cache_clear(struct piece_cache *c);
bool piece_cache_is_empty(const struct piece_cache *c);

#endif
