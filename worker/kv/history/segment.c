#include "worker/kv/history/segment.h"

#include <stdlib.h>

#include "common/crc.h"
#include "common/mem.h"
#include "worker/kv/hash.h"

#define FILTER_BITS_A_KEY 6

uint64_t segment_tail_bytes(const uint8_t trailer[SEGMENT_TRAILER_BYTES])
{
	return (uint64_t)wire_load_u32(trailer) + SEGMENT_TRAILER_BYTES;
}

void segment_free(struct segment *s)
{
	if (s == NULL)
		return;
	for (int section = 0; section < SECTIONS; section++)
		free(s->pages[section]);
	buf_free(&s->hint.asked);
	buf_free(&s->hint.found);
	blob_unref(s->encoded);
	free(s);
}

static bool has_revision(const struct window_summary *summary, uint64_t revision)
{
	return summary->base < revision && revision <= summary->last;
}

/* Lists the pages of a section, which begins at *offset in the file, and moves *offset behind it. */
static bool place_pages(struct segment *s, enum segment_section section, struct bytes pages, uint64_t *offset)
{
	struct reader r = reader_of(pages);
	struct window_page page;
	size_t count = 0;

	for (; r.left > 0; count++)
		if (!window_page_get(&r, &page) || page.size == 0 ||
		    (section == SECTION_REVISIONS && !has_revision(&s->summary, page.revision)))
			return false;
	s->pages[section] = xcalloc(count + 1, sizeof(struct page_place));
	s->page_count[section] = count;
	s->memory_bytes += count * sizeof(struct page_place);
	r = reader_of(pages);
	for (size_t i = 0; i < count; i++) {
		s->pages[section][i] = (struct page_place){ *offset, (size_t)(r.at - s->encoded->data) };
		window_page_get(&r, &page);
		*offset += page.size;
	}
	return true;
}

static bool read_summary(struct segment *s, struct window_owner owner, uint64_t page_bytes)
{
	struct reader r = reader_of(blob_bytes(s->encoded));
	const struct window_summary *summary = &s->summary;
	uint64_t offset = 0;

	window_summary_get(&r, &s->summary);
	if (!reader_done(&r) || summary->format != SEGMENT_FORMAT || summary->cluster != owner.cluster ||
	    summary->incarnation != owner.incarnation || summary->base >= summary->last ||
	    summary->filter.size < sizeof(uint64_t))
		return false;
	return place_pages(s, SECTION_REVISIONS, summary->revision_pages, &offset) &&
	       place_pages(s, SECTION_KEYS, summary->key_pages, &offset) &&
	       place_pages(s, SECTION_DELETIONS, summary->deletion_pages, &offset) && offset == page_bytes &&
	       s->page_count[SECTION_REVISIONS] > 0;
}

struct segment *segment_new(struct bytes tail, struct window_owner owner, uint64_t file_bytes)
{
	struct bytes summary;
	struct segment *s;

	if (tail.size <= SEGMENT_TRAILER_BYTES || tail.size > file_bytes)
		return NULL;
	summary = bytes_of(tail.data, tail.size - SEGMENT_TRAILER_BYTES);
	if (wire_load_u32(tail.data + tail.size - sizeof(uint32_t)) != crc32c(0, summary))
		return NULL;
	s = xcalloc(1, sizeof(*s));
	s->encoded = blob_new(summary);
	s->file_bytes = file_bytes;
	s->memory_bytes = sizeof(*s) + summary.size;
	if (read_summary(s, owner, file_bytes - tail.size))
		return s;
	segment_free(s);
	return NULL;
}

struct window_page segment_page(const struct segment *s, enum segment_section section, size_t i)
{
	size_t at = s->pages[section][i].at;
	struct reader r = reader_of(bytes_of(s->encoded->data + at, s->encoded->size - at));
	struct window_page page;

	window_page_get(&r, &page);
	return page;
}

int segment_compare(struct segment_position a, struct segment_position b)
{
	int order = bytes_compare(a.key, b.key);

	if (order == 0)
		order = (a.revision > b.revision) - (a.revision < b.revision);
	return order != 0 ? order : (a.offset > b.offset) - (a.offset < b.offset);
}

size_t segment_pages_before(const struct segment *s, enum segment_section section, struct segment_position p)
{
	size_t low = 0, high = s->page_count[section];

	while (low < high) {
		size_t middle = low + (high - low) / 2;
		struct window_page page = segment_page(s, section, middle);

		if (segment_compare((struct segment_position){ page.key, page.revision, page.offset }, p) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct filter_key segment_filter_key(struct bytes key)
{
	struct kv_hash hash = hash_bytes(key);
	struct filter_key k = { .word = hash.high };

	for (int i = 0; i < FILTER_BITS_A_KEY; i++, hash.low /= 64)
		k.bits |= (uint64_t)1 << hash.low % 64;
	return k;
}

bool segment_may_have(const struct segment *s, struct filter_key key)
{
	size_t words = s->summary.filter.size / sizeof(uint64_t);

	return (wire_load_u64(s->summary.filter.data + key.word % words * sizeof(uint64_t)) & key.bits) ==
	       key.bits;
}
