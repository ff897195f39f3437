#include <assert.h>
#include <string.h>

#include "common/crc.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/kv/history/segment.h"
#include "worker/kv/history/window.h"

/*
 * The file of a segment. The input is a list: the encoded changes of a few revisions, and then the places at which the file that
 * is made of them gets a byte changed. All checksums are then mended. Whatever the file has become, reads end, and do not crash.
 */
#define REVISIONS 4
#define PAGE_BYTES 40
#define PAGE_CRC_AT 20 /* in an encoded window_page, after its key */

static const struct window_owner owner = { 7, 8 };

struct fuzzed_file {
	struct window_reader reader;
	struct buf content;
};

static bool append_fuzzed(void *arg, struct bytes more)
{
	buf_append(arg, more);
	return true;
}

static enum err read_fuzzed(
    struct window_reader *reader, uint64_t base, uint64_t offset, void *to, size_t size)
{
	const struct buf *content = &((struct fuzzed_file *)reader)->content;

	(void)base;
	assert(offset + size <= content->size);
	memcpy(to, content->data + offset, size);
	return ERR_OK;
}

static void report_fuzzed(struct window_reader *reader, uint64_t base, uint64_t last)
{
	(void)reader;
	assert(base < last);
}

/* Returns NULL if there is no well-formed revision. */
static struct segment *write_fuzzed(struct bytes *input, struct buf *file)
{
	struct segment_draft draft = { .base = 1, .base_wall_ms = 1, .page_bytes = PAGE_BYTES };
	struct window *checker = window_new(1);
	struct segment *s = NULL;

	for (int i = 0; i < REVISIONS; i++) {
		uint64_t number = window_extent(checker).newest + 1;
		struct window_revision next = { number, number, fuzz_next(input), number };

		if (window_append(checker, &next))
			window_revision_put(&draft.revisions, &next);
	}
	if (draft.revisions.size > 0) {
		s = segment_write(&draft, owner, (struct segment_sink){ append_fuzzed, file });
		assert(s != NULL && s->summary.last == window_extent(checker).newest);
	}
	segment_draft_clear(&draft);
	window_free(checker);
	return s;
}

/* Returns the summary and the trailer. */
static struct bytes mend_checksums(const struct segment *was, struct buf *file)
{
	size_t size = was->encoded->size;
	uint8_t *summary = file->data + file->size - SEGMENT_TRAILER_BYTES - size;

	for (enum segment_section section = SECTION_REVISIONS; section < SECTIONS; section++)
		for (size_t i = 0; i < was->page_count[section]; i++) {
			struct window_page page = segment_page(was, section, i);
			struct page_place place = was->pages[section][i];

			wire_store_u32(summary + place.at + page.key.size + PAGE_CRC_AT,
			    crc32c(0, bytes_of(file->data + place.offset, page.size)));
		}
	wire_store_u32(file->data + file->size - sizeof(uint32_t), crc32c(0, bytes_of(summary, size)));
	return bytes_of(summary, size + SEGMENT_TRAILER_BYTES);
}

static void read_fuzzed_keys(const struct window *w, uint64_t revision, bool reverse)
{
	struct range all = { 0 };
	struct bytes key = { 0 };
	struct buf room = { 0 }, last = { 0 };
	struct window_version v;
	uint64_t undos = 0;
	int64_t growth;

	while (window_find_deleted(w, revision, range_after(all, buf_bytes(&last), reverse, &room), reverse,
		   &key) == ERR_OK) {
		enum err e;

		buf_clear(&last);
		buf_append(&last, key);
		key = buf_bytes(&last);
		for (e = window_version_at(w, revision, key, (struct bytes){ 0 }, &v, &undos); e == ERR_OK;)
			e = window_version_before(w, key, &v);
	}
	window_growth(w, revision, (struct range){ .to = buf_bytes(&last) }, &growth, &undos);
	buf_free(&room);
	buf_free(&last);
}

static void read_fuzzed_segment(struct segment *s, struct window_reader *reader, uint64_t last)
{
	struct window *w = window_new(last);

	window_set_limit(w, UINT64_MAX);
	window_set_reader(w, reader);
	window_restore(w, &s, 1);
	for (uint64_t revision = 1; revision < last; revision++) {
		read_fuzzed_keys(w, revision, revision % 2 == 0);
		assert(window_at(w, revision + 1).changes.size > 0 || window_extent(w).base > revision);
		assert(window_revision_at(w, revision) <= last);
		window_drop_older(w, revision + 1);
	}
	window_free(w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct fuzzed_file file = { .reader = { .read = read_fuzzed, .report = report_fuzzed } };
	struct bytes input = bytes_of(data, size);
	struct segment *was = write_fuzzed(&input, &file.content), *s;

	while (was != NULL && input.size > 0) {
		size_t at = fuzz_byte(&input);

		at = (at * 256 + fuzz_byte(&input)) % file.content.size;
		file.content.data[at] ^= fuzz_byte(&input);
	}
	if (was != NULL &&
	    (s = segment_new(mend_checksums(was, &file.content), owner, file.content.size)) != NULL)
		read_fuzzed_segment(s, &file.reader, was->summary.last);
	segment_free(was);
	buf_free(&file.content);
	return 0;
}
