#ifndef WORKER_KV_HISTORY_ARCHIVE_H
#define WORKER_KV_HISTORY_ARCHIVE_H

#include "worker/kv/history/segment.h"
#include "worker/kv/history/window.h"

/*
 * The older part of the window: the revisions after `base`, in segments without a gap. Only window.c and window_read.c use it.
 * Zeroed memory is an empty archive.
 *
 * A change holds the record that it replaced. So the first change of a key after a revision tells what the key was at that
 * revision. For example, the store has a=1, b=1 and d=1 at revision 10, and then:
 *
 *	revision	write		kept in
 *	11		put a=2		the segment with base 10
 *	12		delete b	the same
 *	13		put a=3		the same
 *	14		put c=1		the segment with base 13
 *	15		put a=4		the same
 *	16		put d=2		memory (recent.h)
 *
 * A segment lists its changes by revision, for watches, and again by key, for reads of the past (segment.h):
 *
 *	base	SECTION_KEYS				SECTION_DELETIONS	growth
 *	10	a@11 was 1, a@13 was 2, b@12 was 1	b@12			-1
 *	13	a@15 was 3, c@14 was absent		none			+1
 *
 * The table now has a=4, c=1 and d=2. To read the store as of revision 11:
 *
 *	get a	archive_find_next() from a@12 finds a@13, so a was 2.
 *	get c	The Bloom filter rules the first segment out. The second has c@14, so c was absent.
 *	get d	No segment has d, so it was the same as at revision 15. The recent part knows that record: 1.
 *	list	A scan of the table would miss b. archive_find_deleted() names it, and b@12 says that it was 1.
 *	count	archive_growth() adds -1 for b@12, and +1 from the second segment's summary. So there were 3 keys, as now.
 *
 * archive_drop_through(12) only raises `base` to 12, because a segment never changes. archive_drop_through(13) frees the first
 * segment, and appends 10 to `dropped`, so that its file is removed.
 *
 * If a page is lost, or fails its CRC, the archive drops that segment and all before it. The function that met the page
 * then returns ERR_COMPACTED, as it does after a read that has failed for another reason. Results are borrowed until the next call.
 */
#define ARCHIVE_CACHE_PAGES 256
/* A page of revisions beyond this size has one large revision. */
#define ARCHIVE_LARGE_PAGE_BYTES ((size_t)256 * 1024)

struct cached_page {
	const struct segment *segment; /* NULL: the slot is free */
	uint64_t offset; /* of the page in the segment's file */
	struct buf content; /* has passed its CRC, unless the slot is free */
};

/* A large page that archive_load_part() is reading into the buffer of `large_page`, which is free meanwhile. */
struct partial_page {
	struct page_span span; /* of the whole page; its size is 0 if there is none */
	uint32_t crc; /* of what the buffer has so far */
};

struct archive {
	struct window_reader *reader; /* borrowed; set before the first segment is added */
	/* Owned, the oldest first. The base of each is the last revision of the one before. */
	struct segment **segments;
	size_t count;
	/* At least the base of the first segment, and below its last revision. It means nothing while `count` is 0. */
	uint64_t base;
	uint64_t changes, memory_bytes, file_bytes; /* sums over all segments, with what lies before `base` */
	uint64_t passed_changes; /* the part of `changes` in pages that end at or before `base` */
	uint64_t read_bytes; /* window_read_bytes() */
	uint64_t failed_reads; /* window_failed_reads() */
	uint64_t search_work; /* for window_work(): what searches have cost besides their reads */
	bool impatient; /* window_set_impatient() */
	struct buf missed; /* window_missed() */
	struct buf dropped; /* the base (u64) of each segment that was freed since window_take_dropped() */
	/* The last result of archive_stamp(); its number is 0 if there is none. */
	struct window_revision stamp;
	/* Whenever a segment is freed, all slots become free. So none points to a freed segment. */
	struct cached_page revision_page, large_page, entry_pages[ARCHIVE_CACHE_PAGES];
	struct partial_page partial;
	bool is_large_page_used; /* since the last archive_rest() */
	size_t entry_page_bytes; /* the capacity of all buffers in `entry_pages`, also of free slots */
	struct buf key; /* the last key that archive_find_deleted() found */
};

/* --- archive.c: the segments and their pages --- */

void archive_fini(struct archive *a);
/* Returns the last revision; 0 if the archive is empty. */
uint64_t archive_last(const struct archive *a);
/* Takes the next segment. If it does not continue the others, they are dropped. */
void archive_add(struct archive *a, struct segment *s);
/* Takes a segment that ends at `base`. The present first segment must still have all its revisions. */
void archive_prepend(struct archive *a, struct segment *s);
/* Replaces the first segment by `s`, which has only its revisions after `base`. Takes `s`. */
void archive_replace_first(struct archive *a, struct segment *s);
/* Drops the revisions up to this one. */
void archive_drop_through(struct archive *a, uint64_t revision);
/* Drops the revisions that were made before this log time. */
/* Returns the last revision that was made before this log time, or else the base. The archive must not be empty. */
uint64_t archive_last_older(struct archive *a, uint64_t time_ms);
/* Frees the cached pages, but a large one only if it was not used since the last call. */
void archive_rest(struct archive *a);

/* Returns the index of the segment with a revision; `count` if it is later than all. */
size_t archive_segment_of(const struct archive *a, uint64_t revision);
/* Reads a page of a segment. Pages of revisions, those of large ones, and pages of entries do not displace each other.
 * ERR_BUSY: it is not cached, and the archive is impatient. */
enum err archive_load(
    struct archive *a, size_t segment, enum segment_section section, size_t page, struct bytes *content);

/* Reads a revision, which must be after `base` and at most the last. */
enum err archive_revision(struct archive *a, uint64_t revision, struct window_revision *out);
/* As window_load_part(). */
bool archive_load_part(struct archive *a, uint64_t revision);
/* Like archive_revision(), but finds only the times. It never reads the page of a large revision. */
enum err archive_stamp(struct archive *a, uint64_t revision, struct window_revision *out);
/* As window_timed_from(). The archive must not be empty. */
uint64_t archive_timed_from(const struct archive *a);

/* --- archive_search.c: by key --- */

/* Finds the first change of a key at or after a position, and the record that it replaced. ERR_NOT_FOUND: there is none. */
enum err archive_find_next(struct archive *a, struct segment_position from, struct window_entry *out);
/* Finds the last revision up to this one that has deleted a key. ERR_NOT_FOUND: there is none. */
enum err archive_last_deletion(struct archive *a, uint64_t revision, struct bytes key, uint64_t *out);
/* As window_probe_archive(). */
enum err archive_probe(struct archive *a, uint64_t revision, struct range range, uint64_t *until);
/* As window_find_deleted(). ERR_NOT_FOUND: there is none. */
enum err archive_find_deleted(
    struct archive *a, uint64_t revision, struct range range, bool reverse, struct bytes *key);
/* Adds how many more keys the range has after the last revision than after this one. */
enum err archive_growth(struct archive *a, uint64_t revision, struct range range, int64_t *growth);
/* Adds the growth from *revision to the end of the segment that has the next one, and raises *revision to there. */
enum err archive_pass_growth(struct archive *a, uint64_t *revision, struct range range, int64_t *growth);

#endif
