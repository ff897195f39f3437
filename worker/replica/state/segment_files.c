#include "worker/replica/state/segment_files.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "common/mem.h"
#include "worker/kv/values/value_files.h"
#include "worker/replica/state/window_dir.h"

#define NAME_DIGITS 16
#define ADOPTED ".segment"
#define UNFINISHED ".new"
/* All nodes write their segments at the same moment. One sync of a whole segment would delay the syncs of all their logs. */
#define SYNC_STEP_BYTES ((size_t)256 * 1024)
#define FETCH_CHUNK_BYTES ((uint64_t)256 * 1024)

struct segment_path {
	char text[sizeof(WINDOW_DIR "/" ADOPTED) + NAME_DIGITS];
};

/* The bases (uint64_t) of the files in the directory. */
struct segment_names {
	bool has_directory;
	struct buf adopted, unfinished;
};

static struct segment_path path_of_segment(uint64_t base, const char *ending)
{
	struct segment_path path;

	snprintf(path.text, sizeof(path.text), WINDOW_DIR "/%016" PRIx64 "%s", base, ending);
	return path;
}

static enum err unlink_segment(struct disk *disk, uint64_t base, const char *ending)
{
	struct segment_path path = path_of_segment(base, ending);
	enum err e = disk_unlink(disk, path.text);

	return e == ERR_NOT_FOUND ? ERR_OK : e;
}

static enum err unlink_segments(struct disk *disk, struct bytes bases, const char *ending)
{
	enum err first = ERR_OK;

	for (struct reader r = reader_of(bases); r.left > 0;) {
		enum err e = unlink_segment(disk, wire_get_u64(&r), ending);

		first = first == ERR_OK ? e : first;
	}
	return first;
}

void segment_files_remove(struct disk *disk, struct bytes bases)
{
	(void)unlink_segments(disk, bases, ADOPTED);
}

/* --- reading --- */

void segment_files_close(struct segment_files *f)
{
	disk_close(&f->file);
}

static enum err open_segment_file(struct segment_files *f, uint64_t base)
{
	struct segment_path path;

	if (f->file != NULL && f->base == base)
		return ERR_OK;
	disk_close(&f->file);
	f->base = base;
	path = path_of_segment(base, ADOPTED);
	return disk_open(f->disk, path.text, DISK_READ, &f->file);
}

static enum err read_segment(
    struct window_reader *reader, uint64_t base, uint64_t offset, void *to, size_t size)
{
	struct segment_files *f = (struct segment_files *)reader;
	enum err e = open_segment_file(f, base);
	size_t got = 0;

	if (e == ERR_OK)
		e = disk_read(f->file, offset, to, size, &got);
	return window_dir_is_damage(e) || (e == ERR_OK && got < size) ? ERR_DAMAGED : e;
}

static enum err read_cached_segment(struct window_reader *reader, struct page_span page, void *to)
{
	struct segment_files *f = (struct segment_files *)reader;
	enum err e = open_segment_file(f, page.base);

	if (e != ERR_OK)
		return window_dir_is_damage(e) ? ERR_DAMAGED : e;
	if (disk_read_cached(f->file, page.offset, to, (size_t)page.size))
		return ERR_OK;
	disk_announce(f->file, page.offset, (size_t)page.size);
	return ERR_BUSY;
}

struct page_fetch {
	struct value_fetch fetch;
	struct disk *disk;
	size_t count;
	struct page_span pages[];
};

/* It opens the files by itself, because their owner may close or remove them meanwhile. */
static void wait_for_pages(struct value_fetch *fetch)
{
	const struct page_fetch *f = (const struct page_fetch *)fetch;
	struct segment_files files = { .disk = f->disk };
	uint8_t *chunk = xmalloc(FETCH_CHUNK_BYTES);

	for (const struct page_span *page = f->pages; page < f->pages + f->count; page++) {
		enum err e = ERR_OK;

		for (uint64_t at = 0; e == ERR_OK && at < page->size; at += FETCH_CHUNK_BYTES)
			e = read_segment(&files.reader, page->base, page->offset + at, chunk,
			    (size_t)MIN(page->size - at, FETCH_CHUNK_BYTES));
	}
	segment_files_close(&files);
	free(chunk);
}

static struct value_fetch *plan_page_fetch(
    struct window_reader *reader, const struct page_span *pages, size_t count)
{
	struct page_fetch *f = xmalloc(sizeof(*f) + count * sizeof(*pages));

	*f = (struct page_fetch){ { wait_for_pages }, ((struct segment_files *)reader)->disk, count };
	memcpy(f->pages, pages, count * sizeof(*pages));
	return &f->fetch;
}

static void report_segment(struct window_reader *reader, uint64_t base, uint64_t last)
{
	struct segment_path path = path_of_segment(base, ADOPTED);

	(void)reader;
	log_warnx(
	    "a history file is corrupt or missing, so the history now begins after it file=%s floor=%" PRIu64,
	    path.text, last);
}

void segment_files_init(struct segment_files *f, struct disk *disk)
{
	*f = (struct segment_files){
		.reader = { read_segment, report_segment, read_cached_segment, plan_page_fetch }, .disk = disk
	};
}

/* --- loading and clearing --- */

static void on_segment_name(void *arg, const char *name)
{
	struct segment_names *names = arg;

	if (strspn(name, "0123456789abcdef") != NAME_DIGITS)
		return;
	if (strcmp(name + NAME_DIGITS, ADOPTED) == 0)
		wire_put_u64(&names->adopted, strtoull(name, NULL, 16));
	else if (strcmp(name + NAME_DIGITS, UNFINISHED) == 0)
		wire_put_u64(&names->unfinished, strtoull(name, NULL, 16));
}

static enum err list_segments(struct segment_files *f, struct segment_names *names)
{
	enum err e = disk_find(f->disk, "", WINDOW_DIR, &names->has_directory);

	return e == ERR_OK && names->has_directory ? disk_list(f->disk, WINDOW_DIR, on_segment_name, names)
						   : e;
}

/* Removes the files durably, unless there was an error before, and frees the names. */
static enum err remove_named_segments(struct segment_files *f, struct segment_names *names, enum err e)
{
	segment_files_close(f);
	if (e == ERR_OK && (e = unlink_segments(f->disk, buf_bytes(&names->adopted), ADOPTED)) == ERR_OK)
		e = unlink_segments(f->disk, buf_bytes(&names->unfinished), UNFINISHED);
	if (e == ERR_OK && names->has_directory)
		e = disk_sync_dir(f->disk, WINDOW_DIR);
	buf_free(&names->adopted);
	buf_free(&names->unfinished);
	return e;
}

enum err segment_files_clear(struct segment_files *f, struct window *w)
{
	struct segment_names names = { 0 };

	window_set_reader(w, &f->reader);
	return remove_named_segments(f, &names, list_segments(f, &names));
}

/* After an error, *out is NULL. */
static enum err load_segment(
    struct segment_files *f, struct window_owner owner, uint64_t base, struct segment **out)
{
	uint8_t trailer[SEGMENT_TRAILER_BYTES], *tail;
	uint64_t size, bytes;
	enum err e;

	*out = NULL;
	if ((e = open_segment_file(f, base)) != ERR_OK || (e = disk_size(f->file, &size)) != ERR_OK)
		return e;
	if (size < sizeof(trailer))
		return ERR_DAMAGED;
	if ((e = read_segment(&f->reader, base, size - sizeof(trailer), trailer, sizeof(trailer))) != ERR_OK)
		return e;
	if ((bytes = segment_tail_bytes(trailer)) > size)
		return ERR_DAMAGED;
	tail = xmalloc((size_t)bytes);
	if ((e = read_segment(&f->reader, base, size - bytes, tail, (size_t)bytes)) == ERR_OK)
		*out = segment_new(bytes_of(tail, (size_t)bytes), owner, size);
	free(tail);
	return e == ERR_OK && *out == NULL ? ERR_DAMAGED : e;
}

static int compare_segment_bases(const void *a, const void *b)
{
	uint64_t x = wire_load_u64(a), y = wire_load_u64(b);

	return (x > y) - (x < y);
}

enum err segment_files_load(struct segment_files *f, struct window_owner owner, struct window *w)
{
	struct segment_names names = { 0 };
	enum err e = list_segments(f, &names);
	struct buf found = names.adopted;
	size_t files = found.size / sizeof(uint64_t), count = 0;
	struct segment **segments = (struct segment **)xcalloc(files + 1, sizeof(struct segment *));

	names.adopted = (struct buf){ 0 };
	if (files > 0)
		qsort(found.data, files, sizeof(uint64_t), compare_segment_bases);
	for (size_t i = 0; e == ERR_OK && i < files; i++) {
		uint64_t base = wire_load_u64(found.data + i * sizeof(uint64_t));
		struct segment *s;

		if (window_dir_is_damage(e = load_segment(f, owner, base, &s)))
			e = ERR_OK;
		/* The replay may put values in other places, so the stubs beyond the state must never come back. */
		if (s != NULL && s->summary.base == base && s->summary.last <= window_extent(w).newest) {
			segments[count++] = s;
		} else {
			segment_free(s);
			wire_put_u64(&names.adopted, base);
		}
	}
	window_set_reader(w, &f->reader);
	window_restore(w, segments, count);
	window_take_dropped(w, &names.adopted);
	free((void *)segments);
	buf_free(&found);
	return remove_named_segments(f, &names, e);
}

/* --- writing; by the disk's own functions, because disk_write() and the like would ask for the reserved space --- */

struct segment_output {
	struct disk_file *file;
	uint64_t size;
	enum err e;
};

static bool append_to_segment(void *arg, struct bytes more)
{
	struct segment_output *out = arg;

	while (out->e == ERR_OK && more.size > 0) {
		size_t size = MIN(more.size, SYNC_STEP_BYTES - out->size % SYNC_STEP_BYTES);

		out->e = out->file->disk->ops->write(out->file, out->size, bytes_of(more.data, size));
		out->size += size;
		more = bytes_from(more, size);
		if (out->e == ERR_OK && out->size % SYNC_STEP_BYTES == 0)
			out->e = disk_sync(out->file);
	}
	return out->e == ERR_OK;
}

enum err segment_files_write(
    struct disk *disk, const struct segment_draft *draft, struct window_owner owner, struct segment **out)
{
	struct segment_path path = path_of_segment(draft->base, UNFINISHED);
	struct segment_output output = { 0 };
	enum err e = disk->ops->open(disk, path.text, DISK_CREATE, &output.file);

	*out = NULL;
	if (e == ERR_OK) {
		*out = segment_write(draft, owner, (struct segment_sink){ append_to_segment, &output });
		e = output.e;
	}
	if (e == ERR_OK)
		e = disk_sync(output.file);
	disk_close(&output.file);
	if (e != ERR_OK) {
		/* A file that stays is removed at the next start. */
		(void)unlink_segment(disk, draft->base, UNFINISHED);
		segment_free(*out);
		*out = NULL;
	}
	return e;
}

static enum err rename_segment_file(struct segment_files *f, const struct segment *s)
{
	struct segment_path from = path_of_segment(s->summary.base, UNFINISHED),
			    to = path_of_segment(s->summary.base, ADOPTED);

	/* An earlier file of that name may be open. */
	segment_files_close(f);
	return f->disk->ops->rename(f->disk, from.text, to.text);
}

enum err segment_files_rename(struct segment_files *f, struct segment *s)
{
	enum err e = rename_segment_file(f, s);

	if (e != ERR_OK)
		segment_files_discard(f, s);
	return e;
}

void segment_files_take_back(struct segment_files *f, struct segment *s)
{
	/* A file that stays is found at the next start. */
	(void)unlink_segment(f->disk, s->summary.base, ADOPTED);
	segment_free(s);
}

enum err segment_files_name(struct segment_files *f, struct segment *s)
{
	enum err e = segment_files_rename(f, s);

	/* The name must be durable before the other copy of these revisions is removed. */
	if (e == ERR_OK && (e = disk_sync_dir(f->disk, WINDOW_DIR)) != ERR_OK)
		segment_files_take_back(f, s);
	return e;
}

void segment_files_discard(struct segment_files *f, struct segment *s)
{
	/* A file that stays is removed at the next start. */
	(void)unlink_segment(f->disk, s->summary.base, UNFINISHED);
	segment_free(s);
}

enum err segment_files_adopt(struct segment_files *f, struct segment *s, struct window *w)
{
	enum err e = ERR_OK;

	if (w == NULL || !window_can_adopt(w, s))
		segment_files_discard(f, s);
	else if ((e = segment_files_name(f, s)) == ERR_OK)
		window_adopt(w, s);
	return e;
}

/* --- purging --- */

/* The new file may have replaced the old one, so it stays even if its name cannot be synced. */
static enum err replace_first_segment(struct segment_files *f, struct segment *s, struct window *w)
{
	enum err e = rename_segment_file(f, s);

	if (e != ERR_OK) {
		segment_files_discard(f, s);
		return e;
	}
	window_replace_first(w, s);
	return disk_sync_dir(f->disk, WINDOW_DIR);
}

/* A start that finds both files keeps the later one. */
static enum err rewrite_first_segment(struct segment_files *f, struct window_owner owner, struct window *w)
{
	struct segment_draft draft = { 0 };
	struct segment *s = NULL;
	enum err e = window_draft_first_again(w, &draft);

	if (e == ERR_NOT_FOUND)
		e = ERR_OK;
	else if (e == ERR_COMPACTED)
		e = window_extent(w).base > draft.base ? ERR_OK : ERR_IO; /* a damaged segment is dropped */
	else if ((e = segment_files_write(f->disk, &draft, owner, &s)) == ERR_OK)
		e = replace_first_segment(f, s, w);
	buf_free(&draft.revisions);
	return e;
}

enum err segment_files_purge(struct segment_files *f, struct window_owner owner, struct window *w)
{
	struct segment_names names = { 0 };
	struct buf passed = { 0 };
	enum err e = rewrite_first_segment(f, owner, w);

	segment_files_close(f);
	if (e == ERR_OK)
		e = list_segments(f, &names);
	for (struct reader r = reader_of(buf_bytes(&names.adopted)); r.left > 0;) {
		uint64_t base = wire_get_u64(&r);

		if (base < window_extent(w).base)
			wire_put_u64(&passed, base);
	}
	buf_free(&names.adopted);
	names.adopted = passed;
	return remove_named_segments(f, &names, e);
}
