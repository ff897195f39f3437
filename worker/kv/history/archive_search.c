#include "worker/kv/history/archive.h"

#include <sys/param.h>

/* If a range fills more pages of a segment, it has changed so often that a watch could skip little. A probe then gives up. */
#define PROBE_PAGES_MAX 3

#define SEGMENT_SEARCH_WORK 30 /* for window_work(): a look at a segment's filter or hint */

/* A search goes on beyond a page that an impatient archive has missed, so that the slice finds all that it lacks at once. */
static enum err instead_of_miss(enum err e, enum err instead)
{
	return e == ERR_BUSY ? instead : e;
}

static int compare_entry(const struct window_entry *e, struct segment_position p)
{
	return segment_compare((struct segment_position){ e->key, e->revision, e->offset }, p);
}

static bool next_entry(struct reader *r, struct window_entry *out)
{
	return r->left > 0 && window_entry_get(r, out);
}

/* --- one key --- */

/* Finds the first entry at or after a position in a page of SECTION_KEYS, whose content is `page`. */
static bool seek_page_entry(struct entry_hint *passed, size_t number, struct bytes page,
    struct segment_position from, struct window_entry *out)
{
	struct reader r = reader_of(page);

	wire_get_raw(&r, passed->page == number ? passed->offset : 0);
	if (!next_entry(&r, out) || compare_entry(out, from) >= 0)
		r = reader_of(page);
	for (size_t left = r.left; next_entry(&r, out); left = r.left) {
		if (compare_entry(out, from) >= 0)
			return true;
		*passed = (struct entry_hint){ number, page.size - left };
	}
	return false;
}

/* Finds the key's first entry at or after `from` in one segment. That entry is in the last page that begins before `from`, or else
 * it begins the next page. */
static enum err find_next_in(
    struct archive *a, size_t segment, struct segment_position from, struct window_entry *out)
{
	struct segment *s = a->segments[segment];
	size_t next = segment_pages_before(s, SECTION_KEYS, from);

	for (size_t i = next > 0 ? next - 1 : 0; i <= next && i < s->page_count[SECTION_KEYS]; i++) {
		struct bytes page;
		enum err e;

		if (i == next && !bytes_equal(segment_page(s, SECTION_KEYS, i).key, from.key))
			break;
		if ((e = archive_load(a, segment, SECTION_KEYS, i, &page)) != ERR_OK)
			return e;
		if (seek_page_entry(&s->passed, i, page, from, out))
			return bytes_equal(out->key, from.key) ? ERR_OK : ERR_NOT_FOUND;
	}
	return ERR_NOT_FOUND;
}

enum err archive_find_next(struct archive *a, struct segment_position from, struct window_entry *out)
{
	struct filter_key key = segment_filter_key(from.key);
	enum err e = ERR_NOT_FOUND;

	for (size_t i = archive_segment_of(a, from.revision); e == ERR_NOT_FOUND && i < a->count; i++) {
		a->search_work += SEGMENT_SEARCH_WORK;
		if (segment_may_have(a->segments[i], key))
			e = find_next_in(a, i, from, out);
	}
	return instead_of_miss(e, ERR_NOT_FOUND);
}

static enum err find_deletion_before(
    struct archive *a, size_t segment, struct segment_position end, uint64_t *out)
{
	size_t pages = segment_pages_before(a->segments[segment], SECTION_DELETIONS, end);
	struct window_entry entry;
	struct bytes page;
	enum err e =
	    pages == 0 ? ERR_NOT_FOUND : archive_load(a, segment, SECTION_DELETIONS, pages - 1, &page);

	if (e != ERR_OK)
		return e;
	*out = 0;
	for (struct reader r = reader_of(page); next_entry(&r, &entry) && compare_entry(&entry, end) < 0;)
		if (bytes_equal(entry.key, end.key))
			*out = entry.revision;
	return *out > a->base ? ERR_OK : ERR_NOT_FOUND;
}

enum err archive_last_deletion(struct archive *a, uint64_t revision, struct bytes key, uint64_t *out)
{
	struct filter_key filtered = segment_filter_key(key);
	size_t i = archive_segment_of(a, revision);
	enum err e = ERR_NOT_FOUND;

	for (i += i < a->count; e == ERR_NOT_FOUND && i-- > 0;)
		if (segment_may_have(a->segments[i], filtered))
			e = find_deletion_before(
			    a, i, (struct segment_position){ key, revision + 1, 0 }, out);
	return instead_of_miss(e, ERR_NOT_FOUND);
}

/* --- the next change in a range --- */

static bool is_one_key(struct range r)
{
	return r.to.size == r.from.size + 1 && bytes_begins(r.to, r.from) && r.to.data[r.from.size] == 0;
}

enum err archive_probe(struct archive *a, uint64_t revision, struct range range, uint64_t *until)
{
	size_t segment = archive_segment_of(a, revision + 1), next, end;
	const struct segment *s = a->segments[segment];

	*until = MIN(*until, s->summary.last);
	a->search_work += SEGMENT_SEARCH_WORK;
	if (is_one_key(range) && !segment_may_have(s, segment_filter_key(range.from)))
		return ERR_OK;
	next =
	    segment_pages_before(s, SECTION_KEYS, (struct segment_position){ range.from, revision + 1, 0 });
	end = range.to.size == 0
		  ? s->page_count[SECTION_KEYS]
		  : segment_pages_before(s, SECTION_KEYS, (struct segment_position){ .key = range.to });
	if (end >= next + PROBE_PAGES_MAX)
		*until = revision;
	for (size_t i = next > 0 ? next - 1 : 0; *until > revision && i < end; i++) {
		struct window_entry entry;
		struct bytes page;
		enum err e = archive_load(a, segment, SECTION_KEYS, i, &page);

		if (e != ERR_OK)
			return instead_of_miss(e, ERR_OK);
		for (struct reader r = reader_of(page); next_entry(&r, &entry);)
			if (entry.revision > revision && range_has(range, entry.key))
				*until = MIN(*until, entry.revision - 1);
	}
	return ERR_OK;
}

/* --- deleted keys --- */

static bool is_wanted_deletion(const struct window_entry *e, uint64_t revision)
{
	return e->revision > revision && window_was_created_by(e->old_record, revision);
}

/* This search and seek_deletion_back() read at most one page with keys of the range, which bounds their work. If that page has no
 * wanted deletion, they return its furthest key, and the caller goes on from there. */
static enum err seek_deletion(
    struct archive *a, size_t segment, uint64_t revision, struct bytes from, struct bytes *key)
{
	const struct segment *s = a->segments[segment];
	size_t next = segment_pages_before(s, SECTION_DELETIONS, (struct segment_position){ .key = from });

	for (size_t i = next > 0 ? next - 1 : 0; key->size == 0 && i < s->page_count[SECTION_DELETIONS];
	    i++) {
		struct window_entry entry;
		struct bytes page;
		enum err e = archive_load(a, segment, SECTION_DELETIONS, i, &page);

		if (e != ERR_OK)
			return e;
		for (struct reader r = reader_of(page); next_entry(&r, &entry);) {
			if (bytes_compare(entry.key, from) < 0)
				continue;
			*key = entry.key;
			if (is_wanted_deletion(&entry, revision))
				break;
		}
	}
	return ERR_OK;
}

static enum err seek_deletion_back(
    struct archive *a, size_t segment, uint64_t revision, struct bytes to, struct bytes *key)
{
	const struct segment *s = a->segments[segment];
	size_t pages =
	    to.size == 0 ? s->page_count[SECTION_DELETIONS]
			 : segment_pages_before(s, SECTION_DELETIONS, (struct segment_position){ .key = to });
	struct range before = { .to = to };
	struct window_entry entry;
	struct bytes page = { 0 };
	enum err e = pages == 0 ? ERR_OK : archive_load(a, segment, SECTION_DELETIONS, pages - 1, &page);

	for (struct reader r = reader_of(page); next_entry(&r, &entry) && range_has(before, entry.key);)
		if (key->size == 0 || is_wanted_deletion(&entry, revision))
			*key = entry.key;
	return e;
}

/* The last search of this segment went from `asked` to `found`, and met no wanted key on the way. So a new search for the same
 * revision and direction has the same result if it starts between the two. */
static bool is_hint_valid_for(
    const struct deletion_hint *h, uint64_t revision, struct bytes start, bool reverse)
{
	struct bytes asked = buf_bytes(&h->asked), found = buf_bytes(&h->found);

	if (h->revision != revision || h->reverse != reverse)
		return false;
	if (bytes_equal(start, asked))
		return true;
	if (reverse)
		return start.size > 0 && range_has((struct range){ .to = asked }, start) &&
		       bytes_compare(found, start) < 0;
	return bytes_compare(asked, start) < 0 && (found.size == 0 || bytes_compare(start, found) <= 0);
}

static enum err update_hint(
    struct archive *a, size_t segment, uint64_t revision, struct bytes start, bool reverse)
{
	struct deletion_hint *h = &a->segments[segment]->hint;
	struct bytes key = { 0 };
	enum err e;

	if (is_hint_valid_for(h, revision, start, reverse))
		return ERR_OK;
	e = reverse ? seek_deletion_back(a, segment, revision, start, &key)
		    : seek_deletion(a, segment, revision, start, &key);
	if (e != ERR_OK)
		return e;
	h->revision = revision;
	h->reverse = reverse;
	buf_clear(&h->asked);
	buf_append(&h->asked, start);
	buf_clear(&h->found);
	buf_append(&h->found, key);
	return ERR_OK;
}

enum err archive_find_deleted(
    struct archive *a, uint64_t revision, struct range range, bool reverse, struct bytes *key)
{
	struct bytes best = { 0 };

	for (size_t i = archive_segment_of(a, revision + 1); i < a->count; i++) {
		struct bytes found;
		enum err e;

		a->search_work += SEGMENT_SEARCH_WORK;
		if (a->segments[i]->page_count[SECTION_DELETIONS] == 0 ||
		    (e = update_hint(a, i, revision, reverse ? range.to : range.from, reverse)) == ERR_BUSY)
			continue;
		if (e != ERR_OK)
			return e;
		found = buf_bytes(&a->segments[i]->hint.found);
		if (found.size > 0 && (best.size == 0 || (bytes_compare(found, best) > 0) == reverse))
			best = found;
	}
	if (best.size == 0 || !range_has(range, best))
		return ERR_NOT_FOUND;
	/* a->key is overwritten only now, because `range` may borrow from it. */
	buf_clear(&a->key);
	buf_append(&a->key, best);
	*key = buf_bytes(&a->key);
	return ERR_OK;
}

/* --- counts --- */

/* Finds a segment's growth in the keys below this one. */
static enum err find_growth_below(struct archive *a, size_t segment, struct bytes key, uint64_t *growth)
{
	const struct segment *s = a->segments[segment];
	size_t pages = segment_pages_before(s, SECTION_KEYS, (struct segment_position){ .key = key });
	struct window_entry entry;
	struct bytes page;
	enum err e;

	*growth = 0;
	if (pages == 0)
		return ERR_OK;
	if ((e = archive_load(a, segment, SECTION_KEYS, pages - 1, &page)) != ERR_OK)
		return instead_of_miss(e, ERR_OK);
	*growth = segment_page(s, SECTION_KEYS, pages - 1).sum;
	for (struct reader r = reader_of(page); next_entry(&r, &entry) && bytes_compare(entry.key, key) < 0;)
		*growth += (uint64_t)window_change_growth(entry.kind, entry.old_record);
	return ERR_OK;
}

static enum err add_whole_growth(struct archive *a, size_t segment, struct range range, int64_t *growth)
{
	uint64_t below = 0, within = a->segments[segment]->summary.growth;
	enum err e = find_growth_below(a, segment, range.from, &below);

	if (e == ERR_OK && range.to.size > 0)
		e = find_growth_below(a, segment, range.to, &within);
	*growth = (int64_t)((uint64_t)*growth + within - below);
	return e;
}

/* Adds the growth after `revision` within the segment that holds it, entry by entry. Such a segment is small, because a large
 * revision gets a segment to itself. */
static enum err add_later_growth(
    struct archive *a, size_t segment, uint64_t revision, struct range range, int64_t *growth)
{
	const struct segment *s = a->segments[segment];
	size_t next = segment_pages_before(s, SECTION_KEYS, (struct segment_position){ .key = range.from });

	for (size_t i = next > 0 ? next - 1 : 0; i < s->page_count[SECTION_KEYS]; i++) {
		struct window_entry entry;
		struct bytes page;
		enum err e;

		if (!range_ends_after(range, segment_page(s, SECTION_KEYS, i).key))
			break;
		if ((e = archive_load(a, segment, SECTION_KEYS, i, &page)) == ERR_BUSY)
			continue;
		if (e != ERR_OK)
			return e;
		for (struct reader r = reader_of(page); next_entry(&r, &entry);)
			if (entry.revision > revision && range_has(range, entry.key))
				*growth += window_change_growth(entry.kind, entry.old_record);
	}
	return ERR_OK;
}

enum err archive_pass_growth(struct archive *a, uint64_t *revision, struct range range, int64_t *growth)
{
	size_t segment = archive_segment_of(a, *revision + 1);
	const struct window_summary *summary = &a->segments[segment]->summary;
	uint64_t from = *revision;

	*revision = summary->last;
	a->search_work += SEGMENT_SEARCH_WORK;
	if (!summary->resizes || !range_ends_after(range, range.from))
		return ERR_OK;
	return summary->base < from ? add_later_growth(a, segment, from, range, growth)
				    : add_whole_growth(a, segment, range, growth);
}

enum err archive_growth(struct archive *a, uint64_t revision, struct range range, int64_t *growth)
{
	enum err e = ERR_OK;

	while (e == ERR_OK && revision < archive_last(a))
		e = archive_pass_growth(a, &revision, range, growth);
	return e;
}
