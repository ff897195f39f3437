#include "worker/replica/state/window_files.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/crc.h"
#include "common/os/sync_queue.h"
#include "worker/replica/state/window_dir.h"

#define FORMAT_UNTIMED 1
#define FORMAT_TIMED 2
#define NAME_DIGITS 16
/* While there is no descriptor for a new file, the last one grows up to this size. */
#define OVERFULL_BYTES (2 * WINDOW_FILE_BYTES_MAX)
/* A file that was almost that large, and the largest revision. */
#define READ_BYTES_MAX (OVERFULL_BYTES + WINDOW_REVISION_BYTES_MAX)

struct window_files {
	struct window_files_options o;
	bool has_directory;
	uint64_t *bases; /* of all files, rising */
	size_t count;
	uint64_t saved; /* the newest revision that needs no saving */
	bool is_behind; /* the last save could not begin a file */
	struct disk_file *file; /* the last one, if this run has begun it; else NULL */
	uint64_t size; /* of that file */
	bool is_timed, is_unsynced; /* likewise */
	uint32_t crc;
	struct buf unwritten;
};

struct window_path {
	char text[sizeof(WINDOW_DIR "/") + NAME_DIGITS];
};

static const char *path_of_base(uint64_t base, struct window_path *path)
{
	snprintf(path->text, sizeof(path->text), WINDOW_DIR "/%016" PRIx64, base);
	return path->text;
}

static void put_window_head(struct buf *to, bool is_timed, struct window_owner owner, uint64_t base)
{
	wire_put_u32(to, is_timed ? FORMAT_TIMED : FORMAT_UNTIMED);
	wire_put_u64(to, owner.cluster);
	wire_put_u64(to, owner.incarnation);
	wire_put_u64(to, base);
}

static bool has_timed_head(struct bytes content)
{
	return content.size >= sizeof(uint32_t) && wire_load_u32(content.data) == FORMAT_TIMED;
}

static bool read_revision(struct reader *r, bool is_timed, uint32_t *crc, struct window_revision *out)
{
	const uint8_t *begin = r->at;
	struct window_untimed old;

	if (is_timed ? !window_revision_get(r, out) : !window_untimed_get(r, &old))
		return false;
	if (!is_timed)
		*out = (struct window_revision){ old.number, old.time_ms, old.changes, 0 };
	*crc = crc32c(*crc, bytes_of(begin, (size_t)(r->at - begin)));
	return wire_get_u32(r) == *crc && !r->bad;
}

/* --- the list of files --- */

struct window_files *window_files_new(const struct window_files_options *o)
{
	struct window_files *f = xcalloc(1, sizeof(*f));

	f->o = *o;
	return f;
}

void window_files_free(struct window_files *f)
{
	disk_close(&f->file);
	buf_free(&f->unwritten);
	free(f->bases);
	free(f);
}

static void note_base(struct window_files *f, uint64_t base)
{
	size_t i = f->count++;

	f->bases = xreallocarray(f->bases, f->count, sizeof(*f->bases));
	for (; i > 0 && f->bases[i - 1] > base; i--)
		f->bases[i] = f->bases[i - 1];
	f->bases[i] = base;
}

static void on_window_name(void *arg, const char *name)
{
	if (strspn(name, "0123456789abcdef") == NAME_DIGITS && name[NAME_DIGITS] == '\0')
		note_base(arg, strtoull(name, NULL, 16));
}

static enum err list_window_files(struct window_files *f)
{
	enum err e = disk_find(f->o.disk, "", WINDOW_DIR, &f->has_directory);

	disk_close(&f->file);
	f->count = 0;
	return e == ERR_OK && f->has_directory ? disk_list(f->o.disk, WINDOW_DIR, on_window_name, f) : e;
}

static enum err remove_window_file(struct window_files *f, size_t i)
{
	struct window_path path;
	enum err e;

	if (i == f->count - 1)
		disk_close(&f->file);
	e = disk_unlink(f->o.disk, path_of_base(f->bases[i], &path));
	f->count--;
	memmove(f->bases + i, f->bases + i + 1, (f->count - i) * sizeof(*f->bases));
	return e == ERR_NOT_FOUND ? ERR_OK : e;
}

/* Removes the files whose revisions have all left the window's memory. */
static enum err remove_passed_files(struct window_files *f, const struct window *w)
{
	enum err e = ERR_OK;

	while (e == ERR_OK && f->count > 0 &&
	       (f->count > 1 ? f->bases[1] : f->saved) <= window_extent(w).recent_base)
		e = remove_window_file(f, 0);
	return e;
}

/* Removes the files that begin at `base` or later, durably: they may come from a state that was replaced as corrupt. */
static enum err remove_later_files(struct window_files *f, uint64_t base)
{
	enum err e = list_window_files(f);

	while (e == ERR_OK && f->count > 0 && f->bases[f->count - 1] >= base)
		e = remove_window_file(f, f->count - 1);
	return e == ERR_OK && f->has_directory ? disk_sync_dir(f->o.disk, WINDOW_DIR) : e;
}

enum err window_files_clear(struct window_files *f, const struct window *w)
{
	f->saved = window_extent(w).recent_base;
	return remove_later_files(f, 0);
}

/* --- loading --- */

/* Adds the revisions of the file with this base, up to `last` or to the first that is damaged. Returns the size of what
 * it has taken. */
static size_t load_revisions(
    struct window *w, struct bytes head, struct bytes content, uint64_t base, uint64_t last)
{
	struct reader r = reader_of(content);
	struct window_revision revision;
	bool is_timed = has_timed_head(content);
	uint64_t base_wall_ms;
	size_t taken;
	uint32_t crc;

	if (!bytes_equal(wire_get_raw(&r, head.size), head))
		return 0;
	base_wall_ms = is_timed ? wire_get_u64(&r) : 0;
	if (r.bad)
		return 0;
	taken = content.size - r.left;
	crc = crc32c(0, bytes_of(content.data, taken));
	while (read_revision(&r, is_timed, &crc, &revision) && revision.number > base &&
	       revision.number <= last) {
		/* Nothing can be undone across a gap. */
		if (revision.number > window_extent(w).newest + 1)
			window_reset_timed(
			    w, revision.number - 1, revision.number == base + 1 ? base_wall_ms : 0);
		if (!window_append(w, &revision))
			break;
		taken = content.size - r.left;
	}
	return taken;
}

/* Durably zeroes the number of the revision at this offset, so that no load goes beyond it. A process that dies here keeps the
 * earlier revisions. Unlike after a truncation, the next start still sees a rest, and so repeats the sync. */
static enum err seal_last_window_file(struct window_files *f, size_t offset)
{
	static const uint8_t zeros[sizeof(uint64_t)];
	struct disk *d = f->o.disk;
	struct disk_file *file = NULL;
	struct window_path path;
	enum err e = d->ops->open(d, path_of_base(f->bases[f->count - 1], &path), DISK_WRITE, &file);

	if (e == ERR_OK && (e = d->ops->write(file, offset, bytes_of(zeros, sizeof(zeros)))) == ERR_OK)
		e = disk_sync(file);
	disk_close(&file);
	return e;
}

/* The replay may put values in other places, so the stubs beyond the state must never be loaded. They may also be in what
 * could not be read. `taken` bytes of the last file are of use. */
static enum err cancel_later_revisions(struct window_files *f, size_t taken)
{
	enum err e = taken > 0 ? seal_last_window_file(f, taken) : ERR_DAMAGED;

	if (e != ERR_NO_SPACE && !window_dir_is_damage(e))
		return e;
	/* The next save writes the revisions of that file again. */
	f->saved = f->bases[f->count - 1];
	return remove_later_files(f, f->saved);
}

/* Sets *taken as load_revisions() does, and tells whether the file has more. Damage is no error. */
static enum err load_window_file(struct window_files *f, size_t i, struct window_owner owner,
    struct window *w, size_t *taken, bool *has_rest)
{
	struct buf head = { 0 }, content = { 0 };
	struct window_path path;
	enum err e = disk_read_whole(f->o.disk, path_of_base(f->bases[i], &path), READ_BYTES_MAX, &content);

	*taken = 0;
	if (e == ERR_OK) {
		put_window_head(&head, has_timed_head(buf_bytes(&content)), owner, f->bases[i]);
		*taken = load_revisions(w, buf_bytes(&head), buf_bytes(&content), f->bases[i],
		    i + 1 < f->count ? f->bases[i + 1] : f->saved);
	}
	*has_rest = *taken == 0 || *taken < content.size;
	buf_free(&head);
	buf_free(&content);
	return window_dir_is_damage(e) ? ERR_OK : e;
}

enum err window_files_load(struct window_files *f, struct window_owner owner, struct window *w)
{
	uint64_t state_wall_ms = window_wall_ms(w, window_extent(w).newest);
	bool is_ahead = false;
	size_t taken = 0;
	enum err e;

	/* Revisions beyond the state's are made again when the log is replayed. */
	f->saved = window_extent(w).newest;
	if ((e = remove_later_files(f, f->saved)) != ERR_OK)
		return e;
	window_reset(w, 1);
	for (size_t i = 0; e == ERR_OK && i < f->count; i++) {
		e = load_window_file(f, i, owner, w, &taken, &is_ahead);
		if (f->o.progress != NULL)
			f->o.progress(f->o.arg, i + 1, f->count);
	}
	/* Undoing begins at the state, so files that end before it are of no use. */
	if (window_extent(w).newest != f->saved)
		window_reset_timed(w, f->saved, state_wall_ms);
	if (e == ERR_OK && is_ahead)
		e = cancel_later_revisions(f, taken);
	return e != ERR_OK ? e : remove_passed_files(f, w);
}

/* --- saving; by the disk's own functions, because disk_write() and the like would ask for the reserved space --- */

static bool is_next_timed(const struct window *w, uint64_t revision)
{
	return window_at(w, revision + 1).wall_ms != 0;
}

static struct sync_queue *queue_of_window(const struct window_files *f)
{
	return f->o.find_queue != NULL ? f->o.find_queue(f->o.arg) : NULL;
}

static enum err take_window_failure(const struct window_files *f)
{
	struct sync_queue *queue = queue_of_window(f);

	return queue != NULL ? sync_queue_take_failure(queue) : ERR_OK;
}

enum err window_files_queue_syncs(struct window_files *f)
{
	struct sync_queue *queue = queue_of_window(f);
	bool is_due = f->file != NULL && f->is_unsynced;

	f->is_unsynced = false;
	if (is_due && queue == NULL)
		return disk_sync(f->file);
	if (is_due)
		sync_queue_add_file(queue, f->file, SYNC_OPTIONAL);
	return ERR_OK;
}

enum err window_files_sync(struct window_files *f)
{
	struct sync_queue *queue = queue_of_window(f);
	enum err e = window_files_queue_syncs(f);

	/* If the queue itself has failed, no commit follows, and the files stay good for the last one. */
	if (queue != NULL)
		(void)sync_queue_run(queue);
	return e != ERR_OK ? e : take_window_failure(f);
}

/* Creates the next file, with a durable name. That sync is not queued, because it needs a descriptor, and only here can the last file
 * go on without one. After an error, *out is NULL. */
static enum err create_window_file(struct window_files *f, struct disk_file **out)
{
	struct disk *d = f->o.disk;
	struct window_path path;
	enum err e;

	*out = NULL;
	if (!f->has_directory && (e = window_dir_make(d)) != ERR_OK)
		return e;
	f->has_directory = true;
	if ((e = d->ops->open(d, path_of_base(f->saved, &path), DISK_CREATE, out)) == ERR_OK &&
	    (e = disk_sync_dir(d, WINDOW_DIR)) != ERR_OK) {
		disk_close(out);
		/* The first error is the one to report. */
		(void)disk_unlink(d, path.text);
	}
	return e;
}

static void put_file_head(
    struct window_files *f, struct window_owner owner, const struct window *w, uint64_t base)
{
	put_window_head(&f->unwritten, f->is_timed, owner, base);
	if (f->is_timed)
		wire_put_u64(&f->unwritten, window_wall_ms(w, base));
	f->crc = crc32c(0, buf_bytes(&f->unwritten));
}

/* The last file stays open until its successor exists. */
static enum err begin_window_file(struct window_files *f, struct window_owner owner, const struct window *w)
{
	struct disk_file *next;
	enum err e;

	if ((e = window_files_queue_syncs(f)) != ERR_OK || (e = create_window_file(f, &next)) != ERR_OK)
		return e;
	disk_close(&f->file);
	f->file = next;
	note_base(f, f->saved);
	f->is_timed = is_next_timed(w, f->saved);
	put_file_head(f, owner, w, f->saved);
	f->size = 0;
	return ERR_OK;
}

/* Makes sure that the last file can take the next revision. */
static enum err prepare_window_file(struct window_files *f, struct window_owner owner, const struct window *w)
{
	bool can_go_on = f->file != NULL && (f->is_timed || !is_next_timed(w, f->saved));
	enum err e;

	if (can_go_on && f->size < f->o.file_bytes)
		return ERR_OK;
	e = begin_window_file(f, owner, w);
	return e == ERR_NO_RESOURCES && can_go_on && f->size < OVERFULL_BYTES ? ERR_OK : e;
}

static void put_revision(struct window_files *f, struct window_revision revision)
{
	size_t begin = f->unwritten.size;

	if (f->is_timed)
		window_revision_put(&f->unwritten, &revision);
	else
		window_untimed_put(&f->unwritten,
		    &(struct window_untimed){ revision.number, revision.time_ms, revision.changes });
	f->crc = crc32c(f->crc, buf_bytes_from(&f->unwritten, begin));
	wire_put_u32(&f->unwritten, f->crc);
}

/* A large sync would delay those of the raft log, so the device begins now. */
static enum err append_to_window_file(struct window_files *f, struct bytes more)
{
	enum err e = f->o.disk->ops->write(f->file, f->size, more);

	if (e == ERR_OK) {
		disk_write_out(f->file, f->size, more.size);
		f->size += more.size;
	}
	return e;
}

/* The changes of a large revision go to the file from where they lie. So `unwritten` is written first, and keeps only what follows. */
static enum err write_large_revision(struct window_files *f, struct window_revision revision)
{
	size_t begin = f->unwritten.size;
	enum err e;

	window_revision_put_before(&f->unwritten, &revision, revision.changes.size);
	f->crc = crc32c(crc32c(f->crc, buf_bytes_from(&f->unwritten, begin)), revision.changes);
	if ((e = append_to_window_file(f, buf_bytes(&f->unwritten))) != ERR_OK ||
	    (e = append_to_window_file(f, revision.changes)) != ERR_OK)
		return e;
	buf_clear(&f->unwritten);
	if (f->is_timed)
		wire_put_u64(&f->unwritten, revision.wall_ms);
	f->crc = crc32c(f->crc, buf_bytes(&f->unwritten));
	wire_put_u32(&f->unwritten, f->crc);
	return ERR_OK;
}

/* Appends as many revisions as the last file takes, in one write unless one is larger than a file. */
static enum err append_revisions(struct window_files *f, struct window_owner owner, struct window *w)
{
	uint64_t newest = window_extent(w).newest, last = f->saved, full;
	enum err e;

	buf_clear(&f->unwritten);
	if ((e = prepare_window_file(f, owner, w)) != ERR_OK)
		return e;
	/* An overfull file takes as much as a new one, because each further try costs a sync. */
	full = f->size < f->o.file_bytes ? f->o.file_bytes : MIN(f->size + f->o.file_bytes, OVERFULL_BYTES);
	do {
		struct window_revision revision = window_at(w, ++last);

		if (revision.changes.size < f->o.file_bytes)
			put_revision(f, revision);
		else if ((e = write_large_revision(f, revision)) != ERR_OK)
			return e;
	} while (
	    last < newest && f->size + f->unwritten.size < full && (f->is_timed || !is_next_timed(w, last)));
	if ((e = append_to_window_file(f, buf_bytes(&f->unwritten))) != ERR_OK)
		return e;
	f->saved = last;
	f->is_unsynced = true;
	if (f->size >= f->o.file_bytes)
		buf_free(&f->unwritten);
	return ERR_OK;
}

enum err window_files_save(struct window_files *f, struct window_owner owner, struct window *w)
{
	struct window_extent extent = window_extent(w);
	enum err e = take_window_failure(f);

	if (e == ERR_OK)
		e = remove_passed_files(f, w);
	/* Revisions have left the window before they were saved. All files are gone then, so none gets a gap. */
	if (f->saved < extent.recent_base)
		f->saved = extent.recent_base;
	while (e == ERR_OK && f->saved < extent.newest)
		e = append_revisions(f, owner, w);
	if (e == ERR_OK && f->is_behind)
		e = window_files_sync(f);
	f->is_behind = e == ERR_NO_RESOURCES;
	return f->is_behind ? ERR_OK : e;
}

bool window_files_are_behind(const struct window_files *f)
{
	return f->is_behind;
}

/* --- purging --- */

/* The name of a segment that is being written, which a start removes. No segment has this base. */
#define DRAFT_PATH WINDOW_DIR "/0000000000000000.new"

/* Durably makes a file with the revisions after `base`, up to `last`. It gets its name when it is whole. */
static enum err write_window_file(
    struct disk *d, struct window_owner owner, const struct window *w, uint64_t base, uint64_t last)
{
	struct window_files draft = { 0 };
	struct window_path path;
	enum err e;

	for (uint64_t number = base; number < last; number++)
		draft.is_timed |= is_next_timed(w, number);
	put_file_head(&draft, owner, w, base);
	for (uint64_t number = base + 1; number <= last; number++)
		put_revision(&draft, window_at(w, number));
	if ((e = d->ops->open(d, DRAFT_PATH, DISK_CREATE, &draft.file)) == ERR_OK &&
	    (e = d->ops->write(draft.file, 0, buf_bytes(&draft.unwritten))) == ERR_OK &&
	    (e = disk_sync(draft.file)) == ERR_OK)
		e = d->ops->rename(d, DRAFT_PATH, path_of_base(base, &path));
	/* The first error is the one to report. */
	if (e != ERR_OK)
		(void)disk_unlink(d, DRAFT_PATH);
	disk_close(&draft.file);
	buf_free(&draft.unwritten);
	return e;
}

enum err window_files_purge(struct window_files *f, struct window_owner owner, struct window *w)
{
	uint64_t base = window_extent(w).recent_base;
	enum err e = remove_passed_files(f, w);

	if (e != ERR_OK || !f->has_directory)
		return e;
	if (f->count > 0 &&
	    (f->bases[0] < base || (window_begins_blanked(w) && base == window_extent(w).base))) {
		if ((e = window_files_sync(f)) != ERR_OK ||
		    (e = write_window_file(
			 f->o.disk, owner, w, base, f->count > 1 ? f->bases[1] : f->saved)) != ERR_OK)
			return e;
		/* The next save must not append to the file that is replaced. */
		if (f->count == 1)
			disk_close(&f->file);
	}
	if (f->count > 0 && f->bases[0] < base) {
		note_base(f, base);
		if ((e = disk_sync_dir(f->o.disk, WINDOW_DIR)) != ERR_OK ||
		    (e = remove_window_file(f, 0)) != ERR_OK)
			return e;
	}
	return disk_sync_dir(f->o.disk, WINDOW_DIR);
}
