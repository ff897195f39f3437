#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/crc.h"
#include "common/mem.h"
#include "worker/kv/history/segment.h"

/* 16 bits for each key. Then one absent key in 250 passes the filter. */
#define KEYS_A_WORD 4
#define WRITE_BYTES ((size_t)256 * 1024)
/* The summary has the first key of each page, and stays in memory. So in a segment as large as only a large revision makes it, a page is
 * at least this many times as large as that key. */
#define PAGE_BYTES_A_KEY_BYTE 32
#define LARGE_SEGMENT_BYTES ((size_t)4 * 1024 * 1024)

/* A change of a key, to be sorted. It is small, so that qsort() moves it directly. */
struct sorted_change {
	const uint8_t *encoded, *key;
	uint64_t revision;
	uint32_t key_size, offset;
};

struct segment_writer {
	const struct segment_draft *draft;
	struct segment_sink sink;
	bool failed;
	uint64_t file_bytes;
	struct window_summary summary;
	struct buf changes; /* struct sorted_change */
	struct buf pages[SECTIONS], filter; /* for the summary */
	struct buf unwritten;
};

struct bytes segment_draft_bytes(const struct segment_draft *draft)
{
	return draft->shared != NULL ? blob_bytes(draft->shared) : buf_bytes(&draft->revisions);
}

void segment_draft_clear(struct segment_draft *draft)
{
	buf_free(&draft->revisions);
	blob_unref(draft->shared);
	draft->shared = NULL;
}

static void give_to_sink(struct segment_writer *w, struct bytes more)
{
	w->failed = w->failed || (more.size > 0 && !w->sink.write(w->sink.arg, more));
	w->file_bytes += more.size;
}

static void note_page(
    struct segment_writer *w, enum segment_section section, struct window_page *page, struct bytes content)
{
	page->size = (uint32_t)content.size;
	page->crc = crc32c(0, content);
	window_page_put(&w->pages[section], page);
}

static void collect_changes(struct segment_writer *w, const struct window_revision *revision)
{
	struct reader r = reader_of(revision->changes);
	struct window_change c;

	for (const uint8_t *at = r.at; r.left > 0 && window_change_get(&r, &c); at = r.at) {
		struct sorted_change sorted = { at, c.key.data, revision->number, (uint32_t)c.key.size,
			(uint32_t)(at - revision->changes.data) };

		if (c.kind == WINDOW_LOCK)
			continue;
		buf_append(&w->changes, bytes_of(&sorted, sizeof(sorted)));
		w->summary.changes++;
		w->summary.resizes |= window_change_growth(c.kind, c.old_record) != 0;
	}
}

/* A page ends before a revision that would overfill it. So nobody reads a large revision to get at another one. */
static void write_revision_pages(struct segment_writer *w)
{
	struct window_summary *s = &w->summary;
	struct reader r = reader_of(segment_draft_bytes(w->draft));
	const uint8_t *begin = r.at;
	struct window_revision next;
	struct window_page page = { 0 };

	for (const uint8_t *at = r.at; r.left > 0 && window_revision_get(&r, &next); at = r.at) {
		if (at > begin && (size_t)(r.at - begin) > w->draft->page_bytes) {
			note_page(w, SECTION_REVISIONS, &page, bytes_of(begin, (size_t)(at - begin)));
			begin = at;
		}
		if (at == begin)
			page = (struct window_page){ .revision = next.number,
				.sum = s->changes,
				.time_ms = next.time_ms,
				.wall_ms = next.wall_ms };
		collect_changes(w, &next);
		s->timed_from = window_timed_after(s->timed_from, s->last_wall_ms, &next);
		s->last = next.number;
		s->last_time_ms = next.time_ms;
		s->last_wall_ms = next.wall_ms;
	}
	note_page(w, SECTION_REVISIONS, &page, bytes_of(begin, (size_t)(r.at - begin)));
	give_to_sink(w, segment_draft_bytes(w->draft));
}

static struct bytes key_of_sorted(const struct sorted_change *c)
{
	return bytes_of(c->key, c->key_size);
}

/* Changes of one key are ordered by address, because they lie in the draft in the order in which they were made. */
static int compare_sorted_changes(const void *a, const void *b)
{
	const struct sorted_change *x = a, *y = b;
	int order = bytes_compare(key_of_sorted(x), key_of_sorted(y));

	return order != 0 ? order : (x->encoded > y->encoded) - (x->encoded < y->encoded);
}

/* The deletion of a range is sorted already, and qsort() would take as much memory again. */
static void sort_segment_changes(struct sorted_change *changes, size_t count)
{
	size_t rising = 1;

	while (rising < count && compare_sorted_changes(&changes[rising - 1], &changes[rising]) < 0)
		rising++;
	if (rising < count)
		qsort(changes, count, sizeof(*changes), compare_sorted_changes);
}

static struct window_entry entry_of_sorted(const struct segment_writer *w, const struct sorted_change *sorted)
{
	struct bytes all = segment_draft_bytes(w->draft);
	struct window_change c =
	    window_first_change(bytes_of(sorted->encoded, all.size - (size_t)(sorted->encoded - all.data)));

	return (struct window_entry){ c.key, sorted->revision, sorted->offset, c.kind, c.old_record };
}

/* The page is what w->unwritten has from `begin` on. Returns where the next one begins. */
static size_t end_entry_page(
    struct segment_writer *w, enum segment_section section, struct window_page *page, size_t begin)
{
	if (w->unwritten.size > begin)
		note_page(w, section, page, buf_bytes_from(&w->unwritten, begin));
	if (w->unwritten.size >= WRITE_BYTES) {
		give_to_sink(w, buf_bytes(&w->unwritten));
		buf_clear(&w->unwritten);
	}
	return w->unwritten.size;
}

static size_t choose_page_bytes(const struct segment_draft *draft, struct bytes first_key)
{
	bool is_large = segment_draft_bytes(draft).size > LARGE_SEGMENT_BYTES;

	return MAX(draft->page_bytes, is_large ? first_key.size * PAGE_BYTES_A_KEY_BYTE : 0);
}

/* Returns the growth by all entries of the section. */
static uint64_t write_entry_pages(
    struct segment_writer *w, enum segment_section section, const struct sorted_change *sorted)
{
	size_t begin = w->unwritten.size;
	struct window_page page = { 0 };
	uint64_t growth = 0;

	for (size_t i = 0; i < w->summary.changes; i++) {
		struct window_entry e = entry_of_sorted(w, &sorted[i]);

		if (section == SECTION_DELETIONS && e.kind != WINDOW_DELETE)
			continue;
		if (w->unwritten.size == begin)
			page = (struct window_page){
				.key = e.key, .revision = e.revision, .offset = e.offset, .sum = growth
			};
		window_entry_put(&w->unwritten, &e);
		growth += (uint64_t)window_change_growth(e.kind, e.old_record);
		if (w->unwritten.size - begin >= choose_page_bytes(w->draft, page.key))
			begin = end_entry_page(w, section, &page, begin);
	}
	end_entry_page(w, section, &page, begin);
	return growth;
}

static bool is_next_key(const struct sorted_change *sorted, size_t i)
{
	return i == 0 || !bytes_equal(key_of_sorted(&sorted[i - 1]), key_of_sorted(&sorted[i]));
}

static void fill_filter(struct segment_writer *w, const struct sorted_change *sorted)
{
	size_t keys = 0, words;

	for (size_t i = 0; i < w->summary.changes; i++)
		keys += is_next_key(sorted, i);
	words = keys / KEYS_A_WORD + 1;
	memset(buf_extend(&w->filter, words * sizeof(uint64_t)), 0, words * sizeof(uint64_t));
	for (size_t i = 0; i < w->summary.changes; i++) {
		struct filter_key k = segment_filter_key(key_of_sorted(&sorted[i]));
		uint8_t *word = w->filter.data + k.word % words * sizeof(uint64_t);

		wire_store_u64(word, wire_load_u64(word) | k.bits);
	}
}

static struct segment *write_summary(struct segment_writer *w, struct window_owner owner)
{
	struct buf *tail = &w->unwritten;
	uint32_t crc;

	give_to_sink(w, buf_bytes(tail));
	buf_clear(tail);
	w->summary.filter = buf_bytes(&w->filter);
	w->summary.revision_pages = buf_bytes(&w->pages[SECTION_REVISIONS]);
	w->summary.key_pages = buf_bytes(&w->pages[SECTION_KEYS]);
	w->summary.deletion_pages = buf_bytes(&w->pages[SECTION_DELETIONS]);
	window_summary_put(tail, &w->summary);
	crc = crc32c(0, buf_bytes(tail));
	wire_put_u32(tail, (uint32_t)tail->size);
	wire_put_u32(tail, crc);
	give_to_sink(w, buf_bytes(tail));
	return w->failed ? NULL : segment_new(buf_bytes(tail), owner, w->file_bytes);
}

struct segment *segment_write(
    const struct segment_draft *draft, struct window_owner owner, struct segment_sink sink)
{
	struct segment_writer w = { .draft = draft, .sink = sink };
	struct sorted_change *sorted;
	struct segment *s;

	w.summary = (struct window_summary){
		.format = SEGMENT_FORMAT,
		.cluster = owner.cluster,
		.incarnation = owner.incarnation,
		.base = draft->base,
		.base_wall_ms = draft->base_wall_ms,
		.last_wall_ms = draft->base_wall_ms,
		.timed_from = draft->base + (draft->base_wall_ms == 0),
	};
	write_revision_pages(&w);
	sorted = (struct sorted_change *)w.changes.data;
	sort_segment_changes(sorted, w.summary.changes);
	w.summary.growth = write_entry_pages(&w, SECTION_KEYS, sorted);
	write_entry_pages(&w, SECTION_DELETIONS, sorted);
	fill_filter(&w, sorted);
	s = write_summary(&w, owner);
	for (int section = 0; section < SECTIONS; section++)
		buf_free(&w.pages[section]);
	buf_free(&w.changes);
	buf_free(&w.filter);
	buf_free(&w.unwritten);
	return s;
}
