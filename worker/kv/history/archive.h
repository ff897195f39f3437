#ifndef WORKER_KV_HISTORY_ARCHIVE_H
#define WORKER_KV_HISTORY_ARCHIVE_H

#include "worker/kv/history/segment.h"
#include "worker/kv/history/window.h"

/*
 * The older part of the window: the revisions after `base`, in segments without a gap. Only window.c uses it. Zeroed memory is
 * an empty archive.
 *
 * If a page is lost, or fails its CRC, the archive drops that segment and all before it. The function that met the page
 * then returns ERR_COMPACTED, as it does after a read that has failed for another reason. Results are borrowed until the next call.
 */
#define ARCHIVE_CACHE_PAGES 256

struct cached_page {
	const struct segment *segment; /* NULL: the slot is free */
	uint64_t offset;
	struct buf content;
};

struct archive {
	struct window_reader *reader;
	struct segment **segments; /* the oldest first */
	size_t count;
	uint64_t base; /* before the last revision of the first segment */
	uint64_t changes, memory_bytes, file_bytes; /* of all segments */
	uint64_t passed_changes; /* in the pages of the first segment that lie before `base` */
	uint64_t read_bytes; /* window_read_bytes() */
	uint64_t failed_reads; /* window_failed_reads() */
	struct buf dropped; /* window_take_dropped() */
	struct window_revision stamp; /* the times that were looked up last */
	struct cached_page revision_page, entry_pages[ARCHIVE_CACHE_PAGES];
	size_t entry_page_bytes;
	struct buf key; /* the last one that archive_find_deleted() found */
};

/* --- archive.c: the segments and their pages --- */

void archive_fini(struct archive *a);
/* Returns the last revision; 0 if the archive is empty. */
uint64_t archive_last(const struct archive *a);
/* Takes the next segment. If it does not continue the others, they are dropped. */
void archive_add(struct archive *a, struct segment *s);
/* Takes the segment before the first one, which must be whole. */
void archive_prepend(struct archive *a, struct segment *s);
/* Takes a segment with just the revisions that the first one still has, and drops that. */
void archive_replace_first(struct archive *a, struct segment *s);
/* Drops the revisions up to this one, and those that were made before a log time. */
void archive_drop_through(struct archive *a, uint64_t revision);
void archive_drop_older(struct archive *a, uint64_t time_ms);
/* Frees the cached pages. */
void archive_rest(struct archive *a);

/* Returns the index of the segment with a revision; `count` if it is later than all. */
size_t archive_segment_of(const struct archive *a, uint64_t revision);
/* Reads a page of a segment. Pages of revisions and pages of entries do not displace each other. */
enum err archive_load(
    struct archive *a, size_t segment, enum segment_section section, size_t page, struct bytes *content);

/* These take a revision after `base`, up to the last. */
enum err archive_revision(struct archive *a, uint64_t revision, struct window_revision *out);
/* Finds only its times. That never reads a large page. */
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

#endif
