#ifndef WORKER_KV_HISTORY_SEGMENT_H
#define WORKER_KV_HISTORY_SEGMENT_H

#include "worker/kv/history/window_format.h"

/*
 * A run of older revisions in one file that never changes (docs/decisions/0056). The file has three sections of pages, a
 * window_summary, and a trailer: the summary's size and CRC-32C (u32 each). The summary has the CRC and the first entry of each
 * page, and a Bloom filter of the keys. Only the summary stays in memory.
 */
#define SEGMENT_FORMAT 1
#define SEGMENT_TRAILER_BYTES 8

enum segment_section {
	SECTION_REVISIONS, /* each window_revision, in order */
	SECTION_KEYS, /* a window_entry for each change of a key, by position */
	SECTION_DELETIONS, /* the deletions among them */
	SECTIONS
};

/* Entries are sorted by these, in this order. In SECTION_REVISIONS, only the revision counts. */
struct segment_position {
	struct bytes key;
	uint64_t revision;
	uint32_t offset;
};

struct page_place {
	uint64_t offset; /* in the file */
	size_t at; /* the offset of the page's window_page in `encoded` */
};

/* The last search for deleted keys in a segment. A list repeats that search for each key, and mostly gets the same result. */
struct deletion_hint {
	uint64_t revision; /* as of which the list reads; 0: there is no hint */
	bool reverse;
	struct buf asked; /* the key at which the search began */
	struct buf found; /* its result; empty: no deleted key lies beyond `asked` */
};

/* The last entry of SECTION_KEYS that a search has passed. A list goes through the keys in order, so its next search can begin there. */
struct entry_hint {
	size_t page, offset; /* in that page */
};

struct segment {
	struct window_summary summary; /* borrows from `encoded`; `base` is below `last` */
	struct blob *encoded;
	struct page_place *pages[SECTIONS]; /* sorted by position; in the file they follow each other */
	size_t page_count[SECTIONS]; /* at least 1 for SECTION_REVISIONS */
	uint64_t file_bytes, memory_bytes;
	struct deletion_hint hint;
	struct entry_hint passed;
};

/* --- reading --- */

/* Returns how many bytes at the end of a file are summary and trailer, given the trailer. */
uint64_t segment_tail_bytes(const uint8_t trailer[SEGMENT_TRAILER_BYTES]);
/* Makes a segment from those bytes, which it copies. NULL: they are damaged, or do not fit the owner or the file's size. */
struct segment *segment_new(struct bytes tail, struct window_owner owner, uint64_t file_bytes);
/* Accepts NULL. */
void segment_free(struct segment *s);

/* Returns what the summary says about a page. The key is borrowed from the segment. */
struct window_page segment_page(const struct segment *s, enum segment_section section, size_t i);
/* Returns how many pages begin before a position. */
size_t segment_pages_before(const struct segment *s, enum segment_section section, struct segment_position p);
int segment_compare(struct segment_position a, struct segment_position b);

/* A key's place in a Bloom filter. All its bits lie in one word, so a test costs one miss of the processor's cache. */
struct filter_key {
	uint64_t word, bits; /* `word` is modulo the filter's number of words */
};
struct filter_key segment_filter_key(struct bytes key);
/* False: no revision of the segment has changed that key. */
bool segment_may_have(const struct segment *s, struct filter_key key);

/* --- writing --- */

/* The revisions of a new segment. Zeroed memory has none. */
struct segment_draft {
	uint64_t base, base_wall_ms;
	size_t page_bytes; /* a page is full at this size */
	struct buf revisions; /* encoded, well-formed, without a gap */
	struct blob *shared; /* in their place, one shared revision (revision_draft.h); or NULL */
};

/* Lends the encoded revisions. */
struct bytes segment_draft_bytes(const struct segment_draft *draft);
/* Frees them. */
void segment_draft_clear(struct segment_draft *draft);

/* Receives the file piece by piece. `write` returns false if it has failed. */
struct segment_sink {
	bool (*write)(void *arg, struct bytes more);
	void *arg;
};

/* Gives the whole file to the sink, and returns its segment. NULL: the sink has failed. Any thread may call it. */
struct segment *segment_write(
    const struct segment_draft *draft, struct window_owner owner, struct segment_sink sink);

#endif
