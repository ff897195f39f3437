#include "worker/kv/history/archive.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/crc.h"
#include "common/mem.h"
#include "common/soft_assert.h"

/* Each read of a file counts as this many bytes beyond its size, for the system call. */
#define READ_COST_BYTES 4096
#define PAGE_SEARCH_WORK 2000 /* to find an entry in a page */
/* Beyond this, the cache of entry pages is emptied. Pages with large records could otherwise make it much larger. */
#define CACHE_BYTES_MAX ((size_t)8 * 1024 * 1024)

/* --- pages --- */

static void free_entry_pages(struct archive *a)
{
	for (size_t i = 0; a->entry_page_bytes > 0 && i < ARCHIVE_CACHE_PAGES; i++) {
		a->entry_pages[i].segment = NULL;
		buf_free(&a->entry_pages[i].content);
	}
	a->entry_page_bytes = 0;
}

void archive_rest(struct archive *a)
{
	free_entry_pages(a);
	a->revision_page.segment = NULL;
	buf_free(&a->revision_page.content);
	if (!a->is_large_page_used) {
		a->large_page.segment = NULL;
		a->partial.span.size = 0;
		buf_free(&a->large_page.content);
	}
	a->is_large_page_used = false;
}

static enum err drop_damaged_segment(struct archive *a, const struct segment *s)
{
	a->reader->report(a->reader, s->summary.base, s->summary.last);
	archive_drop_through(a, s->summary.last);
	return ERR_COMPACTED;
}

/* A list goes through the keys in order, so one page for each section of each segment serves it well. */
static struct cached_page *choose_cache_slot(
    struct archive *a, size_t segment, enum segment_section section, struct page_span page)
{
	if (section == SECTION_REVISIONS)
		return page.size > ARCHIVE_LARGE_PAGE_BYTES ? &a->large_page : &a->revision_page;
	return &a->entry_pages[(2 * segment + (section == SECTION_DELETIONS)) % ARCHIVE_CACHE_PAGES];
}

static bool is_page_missed(const struct archive *a, struct page_span page)
{
	for (size_t at = a->impatient ? a->missed.size : 0; at > 0; at -= sizeof(page))
		if (memcmp(a->missed.data + at - sizeof(page), &page, sizeof(page)) == 0)
			return true;
	return false;
}

/* Appends to `content`. Returns the errors of the reader. */
static enum err read_archive_page(struct archive *a, struct page_span page, struct buf *content)
{
	struct window_reader *reader = a->reader;
	uint8_t *to;
	enum err e;

	to = buf_reserve(content, (size_t)page.size);
	e = a->impatient && reader->read_cached != NULL
		? reader->read_cached(reader, page, to)
		: reader->read(reader, page.base, page.offset, to, (size_t)page.size);
	if (e == ERR_OK)
		content->size += (size_t)page.size;
	else if (e == ERR_BUSY && a->impatient)
		buf_append(&a->missed, bytes_of(&page, sizeof(page)));
	return e;
}

enum err archive_load(
    struct archive *a, size_t segment, enum segment_section section, size_t page, struct bytes *content)
{
	const struct segment *s = a->segments[segment];
	const struct window_page listed = segment_page(s, section, page);
	const struct page_span span = { s->summary.base, s->pages[section][page].offset, listed.size };
	struct cached_page *c = choose_cache_slot(a, segment, section, span);

	a->search_work += PAGE_SEARCH_WORK;
	a->is_large_page_used |= c == &a->large_page;
	if (c->segment != s || c->offset != span.offset) {
		size_t cap;
		enum err e;

		if (is_page_missed(a, span))
			return ERR_BUSY;
		if (section != SECTION_REVISIONS && a->entry_page_bytes > CACHE_BYTES_MAX)
			free_entry_pages(a);
		cap = c->content.cap;
		c->segment = NULL;
		if (c == &a->large_page)
			a->partial.span.size = 0;
		buf_clear(&c->content);
		a->read_bytes += span.size + READ_COST_BYTES;
		e = read_archive_page(a, span, &c->content);
		a->entry_page_bytes += section == SECTION_REVISIONS ? 0 : c->content.cap - cap;
		if (e == ERR_BUSY && a->impatient)
			return e;
		if (e != ERR_OK && e != ERR_DAMAGED) {
			a->failed_reads++;
			return ERR_COMPACTED;
		}
		if (e == ERR_DAMAGED || crc32c(0, buf_bytes(&c->content)) != listed.crc)
			return drop_damaged_segment(a, s);
		c->segment = s;
		c->offset = span.offset;
	}
	*content = buf_bytes(&c->content);
	return ERR_OK;
}

/* --- revisions --- */

size_t archive_segment_of(const struct archive *a, uint64_t revision)
{
	size_t low = 0, high = a->count;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (a->segments[middle]->summary.last < revision)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static size_t page_of_revision(const struct segment *s, uint64_t revision)
{
	size_t before =
	    segment_pages_before(s, SECTION_REVISIONS, (struct segment_position){ .revision = revision + 1 });

	return before > 0 ? before - 1 : 0;
}

enum err archive_revision(struct archive *a, uint64_t revision, struct window_revision *out)
{
	size_t i = archive_segment_of(a, revision);
	struct bytes page;
	enum err e = archive_load(a, i, SECTION_REVISIONS, page_of_revision(a->segments[i], revision), &page);

	if (e != ERR_OK)
		return e;
	for (struct reader r = reader_of(page); r.left > 0 && window_revision_get(&r, out);)
		if (out->number == revision && out->changes.size > 0)
			return ERR_OK;
	return drop_damaged_segment(a, a->segments[i]);
}

static void begin_partial_page(struct archive *a, struct page_span span)
{
	a->partial = (struct partial_page){ .span = span };
	a->large_page.segment = NULL;
	buf_free(&a->large_page.content);
	buf_reserve_exactly(&a->large_page.content, (size_t)span.size);
}

/* It leaves all errors to archive_load(), which reads the page again. */
bool archive_load_part(struct archive *a, uint64_t revision)
{
	const struct segment *s = a->segments[archive_segment_of(a, revision)];
	const size_t page = page_of_revision(s, revision);
	const struct window_page listed = segment_page(s, SECTION_REVISIONS, page);
	const struct page_span span = { s->summary.base, s->pages[SECTION_REVISIONS][page].offset,
		listed.size };
	struct cached_page *c = &a->large_page;
	struct page_span part = span;
	enum err e;

	if (span.size <= ARCHIVE_LARGE_PAGE_BYTES || (c->segment == s && c->offset == span.offset))
		return false;
	if (a->partial.span.size == 0)
		begin_partial_page(a, span);
	/* If two reads took the buffer from each other, neither would ever finish. */
	if (memcmp(&a->partial.span, &span, sizeof(span)) != 0)
		return false;
	a->is_large_page_used = true;
	part.offset += c->content.size;
	part.size = MIN(span.size - c->content.size, ARCHIVE_LARGE_PAGE_BYTES);
	a->search_work += 2 * part.size;
	if ((e = read_archive_page(a, part, &c->content)) != ERR_OK)
		return e == ERR_BUSY && a->impatient;
	a->partial.crc = crc32c(
	    a->partial.crc, bytes_of(c->content.data + c->content.size - part.size, (size_t)part.size));
	if (c->content.size < span.size)
		return true;
	a->partial.span.size = 0;
	c->segment = a->partial.crc == listed.crc ? s : NULL;
	c->offset = span.offset;
	return false;
}

enum err archive_stamp(struct archive *a, uint64_t revision, struct window_revision *out)
{
	if (a->stamp.number != revision) {
		const struct segment *s = a->segments[archive_segment_of(a, revision)];
		struct window_page page = segment_page(s, SECTION_REVISIONS, page_of_revision(s, revision));
		struct window_revision found = { .time_ms = page.time_ms, .wall_ms = page.wall_ms };
		enum err e = page.revision == revision ? ERR_OK : archive_revision(a, revision, &found);

		if (e != ERR_OK)
			return e;
		a->stamp = (struct window_revision){
			.number = revision, .time_ms = found.time_ms, .wall_ms = found.wall_ms
		};
	}
	*out = a->stamp;
	return ERR_OK;
}

uint64_t archive_timed_from(const struct archive *a)
{
	for (size_t i = a->count; i-- > 0;) {
		const struct window_summary *summary = &a->segments[i]->summary;

		if (summary->timed_from > summary->base)
			return summary->timed_from > a->base ? summary->timed_from : a->base;
		/* Backfilled segments may come from members whose times have stood still at different revisions. */
		if (i > 0 && a->segments[i - 1]->summary.last_wall_ms > summary->base_wall_ms)
			return summary->base + 1 > a->base ? summary->base + 1 : a->base;
	}
	return a->base;
}

/* --- growing and shrinking --- */

uint64_t archive_last(const struct archive *a)
{
	return a->count == 0 ? 0 : a->segments[a->count - 1]->summary.last;
}

/* Slots name their segment by its address, which a later segment may get. The buffers stay, because a read that has met damage may
 * still borrow from them. */
static void forget_cached_pages(struct archive *a)
{
	a->stamp.number = 0;
	a->partial.span.size = 0;
	a->revision_page.segment = a->large_page.segment = NULL;
	for (size_t i = 0; i < ARCHIVE_CACHE_PAGES; i++)
		a->entry_pages[i].segment = NULL;
}

static void drop_first_segments(struct archive *a, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		struct segment *s = a->segments[i];

		wire_put_u64(&a->dropped, s->summary.base);
		a->changes -= s->summary.changes;
		a->memory_bytes -= s->memory_bytes;
		a->file_bytes -= s->file_bytes;
		segment_free(s);
	}
	a->count -= count;
	soft_assert(a->count > 0 || (a->changes == 0 && a->memory_bytes == 0 && a->file_bytes == 0));
	memmove((void *)a->segments, (void *)(a->segments + count), a->count * sizeof(struct segment *));
	a->passed_changes = 0;
	forget_cached_pages(a);
}

void archive_drop_through(struct archive *a, uint64_t revision)
{
	size_t passed;

	if (a->count == 0 || revision <= a->base)
		return;
	a->base = revision;
	if ((passed = revision >= archive_last(a) ? a->count : archive_segment_of(a, revision + 1)) > 0)
		drop_first_segments(a, passed);
	if (a->count > 0)
		a->passed_changes = segment_page(
		    a->segments[0], SECTION_REVISIONS, page_of_revision(a->segments[0], revision + 1))
					.sum;
}

/* Drops whole segments first, then whole pages. Only the page in which the time lies has to be read. */
uint64_t archive_last_older(struct archive *a, uint64_t time_ms)
{
	struct window_revision next;
	uint64_t last = a->base;
	size_t s = 0;

	for (; s < a->count && a->segments[s]->summary.last_time_ms < time_ms; s++)
		last = a->segments[s]->summary.last;
	for (size_t i = 0; s < a->count && i < a->segments[s]->page_count[SECTION_REVISIONS]; i++) {
		struct window_page page = segment_page(a->segments[s], SECTION_REVISIONS, i);

		if (page.time_ms >= time_ms)
			break;
		last = MAX(last, page.revision);
	}
	while (
	    last < archive_last(a) && archive_stamp(a, last + 1, &next) == ERR_OK && next.time_ms < time_ms)
		last++;
	return last;
}

/* Gives a segment the time of day of its base, if only that was unknown and its later times agree with it. */
static void date_segment_base(struct segment *s, uint64_t wall_ms)
{
	if (wall_ms == 0 || s->summary.base_wall_ms != 0 || s->summary.timed_from != s->summary.base + 1 ||
	    segment_page(s, SECTION_REVISIONS, 0).wall_ms < wall_ms)
		return;
	s->summary.base_wall_ms = wall_ms;
	s->summary.timed_from = s->summary.base;
}

static void insert_segment(struct archive *a, size_t i, struct segment *s)
{
	soft_assert(i == 0 || a->segments[i - 1]->summary.last == s->summary.base);
	soft_assert(i == a->count || a->segments[i]->summary.base == s->summary.last);
	if (i == 0)
		a->base = s->summary.base;
	a->segments =
	    (struct segment **)xreallocarray((void *)a->segments, a->count + 1, sizeof(struct segment *));
	memmove((void *)(a->segments + i + 1), (void *)(a->segments + i),
	    (a->count++ - i) * sizeof(struct segment *));
	a->segments[i] = s;
	if (i > 0)
		date_segment_base(s, a->segments[i - 1]->summary.last_wall_ms);
	if (i + 1 < a->count)
		date_segment_base(a->segments[i + 1], s->summary.last_wall_ms);
	a->changes += s->summary.changes;
	a->memory_bytes += s->memory_bytes;
	a->file_bytes += s->file_bytes;
}

void archive_add(struct archive *a, struct segment *s)
{
	if (archive_last(a) != s->summary.base)
		archive_drop_through(a, UINT64_MAX);
	insert_segment(a, a->count, s);
}

void archive_prepend(struct archive *a, struct segment *s)
{
	insert_segment(a, 0, s);
}

void archive_replace_first(struct archive *a, struct segment *s)
{
	bool has_its_name = a->segments[0]->summary.base == s->summary.base;

	drop_first_segments(a, 1);
	/* The new file has then replaced the old one, and must not be removed. */
	if (has_its_name)
		a->dropped.size -= sizeof(uint64_t);
	insert_segment(a, 0, s);
}

void archive_fini(struct archive *a)
{
	archive_drop_through(a, UINT64_MAX);
	a->is_large_page_used = false;
	archive_rest(a);
	free((void *)a->segments);
	buf_free(&a->dropped);
	buf_free(&a->key);
	buf_free(&a->missed);
}
