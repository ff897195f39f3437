#include "worker/store/value_dir.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/os/sync_queue.h"
#include "common/report/log.h"
#include "worker/store/value_file.h"

/* Appends are collected up to this size. */
#define UNWRITTEN_BYTES_MAX ((size_t)256 * 1024)
/* A file is kept open in the slot of its number, modulo this. */
#define OPEN_FILES 256
/* No ledger has this number, so a start removes the file. */
#define COPY_NUMBER 0

struct value_dir {
	struct value_files files;
	struct disk *disk;
	char *path;
	bool uses_reserve;
	struct open_value_file last; /* the one that is appended to; it is in no slot */
	uint32_t written; /* bytes of it */
	struct buf unwritten; /* what follows them */
	bool unsynced, unsynced_name; /* and no sync is queued for that */
	uint64_t queued_from; /* no file with a lower number waits for a queued sync */
	struct open_value_file slots[OPEN_FILES];
	struct disk_file *copy; /* NULL: there is none */
};

static struct value_dir *value_dir_of(struct value_files *files)
{
	return (struct value_dir *)files;
}

static enum err report_value_damage(struct value_files *files, struct value_place place, const char *reason)
{
	char *path = value_file_path(value_dir_of(files)->path, place.file);

	log_errorx(
	    "the state is damaged file=%s offset=%" PRIu32 " reason=\"%s\"", path, place.offset, reason);
	free(path);
	return ERR_DAMAGED;
}

static enum err finish_value_syncs(struct value_files *files)
{
	return sync_queue_run(files->syncs);
}

/* --- opening --- */

static bool close_value_slots(struct value_dir *d)
{
	bool some = false;

	for (size_t i = 0; i < OPEN_FILES; i++) {
		some |= d->slots[i].file != NULL;
		disk_close(&d->slots[i].file);
	}
	return some;
}

/* The queue keeps files open too, but the sync of the directory needs a descriptor first. Its error stays for the next commit. */
static bool free_value_descriptors(struct value_dir *d)
{
	bool has_queued = !sync_queue_is_empty(d->files.syncs);
	bool has_closed = close_value_slots(d);

	(void)finish_value_syncs(&d->files);
	return has_closed || has_queued;
}

static enum err open_value_file(
    struct value_dir *d, uint64_t number, enum disk_open how, struct open_value_file *out)
{
	char *path = value_file_path(d->path, number);
	enum err e;

	disk_close(&out->file);
	out->number = number;
	/* The process may be short of descriptors. */
	do
		e = d->uses_reserve ? disk_open(d->disk, path, how, &out->file)
				    : d->disk->ops->open(d->disk, path, how, &out->file);
	while (e != ERR_OK && e != ERR_NOT_FOUND && e != ERR_NO_SPACE && free_value_descriptors(d));
	free(path);
	if (e == ERR_NOT_FOUND)
		return report_value_damage(
		    &d->files, (struct value_place){ .file = number }, "it is missing");
	return e;
}

static bool is_last_value_file(const struct value_dir *d, uint64_t number)
{
	return d->last.file != NULL && d->last.number == number;
}

static enum err find_value_file(struct value_dir *d, uint64_t number, struct disk_file **out)
{
	struct open_value_file *f = is_last_value_file(d, number) ? &d->last : &d->slots[number % OPEN_FILES];
	enum err e =
	    f->file != NULL && f->number == number ? ERR_OK : open_value_file(d, number, DISK_READ, f);

	*out = f->file;
	return e;
}

static void forget_value_file(struct value_files *files, uint64_t number)
{
	struct value_dir *d = value_dir_of(files);

	if (is_last_value_file(d, number)) {
		disk_close(&d->last.file);
		buf_clear(&d->unwritten);
		d->unsynced = false;
	}
	if (d->slots[number % OPEN_FILES].number == number)
		disk_close(&d->slots[number % OPEN_FILES].file);
}

/* The name need not go durably: the next start would remove it again. */
static enum err remove_value_file(struct value_files *files, uint64_t number)
{
	const struct value_dir *d = value_dir_of(files);
	char *path = value_file_path(d->path, number);
	enum err e = disk_unlink(d->disk, path);

	free(path);
	return e == ERR_NOT_FOUND ? ERR_OK : e;
}

static enum err link_value_file(struct value_files *files, struct value_files *from, uint64_t number)
{
	struct value_dir *d = value_dir_of(files);
	char *old_path = value_file_path(value_dir_of(from)->path, number),
	     *path = value_file_path(d->path, number);
	enum err e = disk_link(d->disk, old_path, path);

	d->unsynced_name = true;
	free(old_path);
	free(path);
	return e;
}

/* --- writing --- */

static enum err write_unwritten_values(struct value_dir *d)
{
	struct bytes bytes = buf_bytes(&d->unwritten);
	enum err e;

	if (bytes.size == 0)
		return ERR_OK;
	e = d->uses_reserve ? disk_write(d->last.file, d->written, bytes)
			    : d->disk->ops->write(d->last.file, d->written, bytes);
	if (e != ERR_OK)
		return e;
	d->written += (uint32_t)bytes.size;
	d->unsynced = true;
	buf_clear(&d->unwritten);
	return ERR_OK;
}

static enum err queue_value_syncs(struct value_dir *d)
{
	struct sync_queue *syncs = d->files.syncs;
	enum err e = write_unwritten_values(d);

	if (e != ERR_OK)
		return e;
	if (sync_queue_is_empty(syncs) || d->last.number < d->queued_from)
		d->queued_from = d->last.number;
	if (d->unsynced)
		sync_queue_add_file(syncs, d->last.file, SYNC_REQUIRED);
	if (d->unsynced_name)
		sync_queue_add_directory(syncs, d->path);
	d->unsynced = d->unsynced_name = false;
	return ERR_OK;
}

static enum err sync_value_files(struct value_files *files)
{
	enum err e = queue_value_syncs(value_dir_of(files));

	return e != ERR_OK || files->defers_syncs ? e : finish_value_syncs(files);
}

/* Only what was synced can be read from the device. */
static enum err await_value_sync(struct value_dir *d, uint64_t number)
{
	return number >= d->queued_from ? finish_value_syncs(&d->files) : ERR_OK;
}

/* Another file may have taken the name. */
static enum err check_last_value_file(struct value_dir *d)
{
	uint64_t size;
	enum err e = disk_size(d->last.file, &size);

	if (e != ERR_OK || size == d->written)
		return e;
	return report_value_damage(&d->files, (struct value_place){ d->last.number, d->written, 0 },
	    "it should end here, and does not");
}

/* Opens the file by its name, even if it is the last one already. Only the last file has bytes whose sync is not queued. */
static enum err switch_last_value_file(struct value_dir *d, uint64_t number, uint32_t size)
{
	enum err e = queue_value_syncs(d);

	/* Nobody waits for a state that is being built. And a file with a queued sync must not get a second descriptor to write to. */
	if (e == ERR_OK && (!d->uses_reserve || size > 0))
		e = finish_value_syncs(&d->files);
	if (e != ERR_OK)
		return e;
	assert(d->unwritten.size == 0 && !d->unsynced);
	/* The full file stays open, so that no read needs a further descriptor. */
	if (d->last.file != NULL) {
		disk_close(&d->slots[d->last.number % OPEN_FILES].file);
		d->slots[d->last.number % OPEN_FILES] = d->last;
		d->last.file = NULL;
	}
	if (d->slots[number % OPEN_FILES].number == number)
		disk_close(&d->slots[number % OPEN_FILES].file);
	d->written = size;
	d->unsynced_name = size == 0;
	e = open_value_file(d, number, size == 0 ? DISK_CREATE : DISK_WRITE, &d->last);
	return e != ERR_OK || size == 0 ? e : check_last_value_file(d);
}

static enum err append_value_bytes(
    struct value_files *files, uint64_t number, uint32_t offset, struct bytes from)
{
	struct value_dir *d = value_dir_of(files);
	uint32_t before;
	enum err e;

	if (!is_last_value_file(d, number) && (e = switch_last_value_file(d, number, offset)) != ERR_OK)
		return e;
	assert(offset == d->written + d->unwritten.size);
	buf_append(&d->unwritten, from);
	if (d->unwritten.size < UNWRITTEN_BYTES_MAX)
		return ERR_OK;
	before = d->written;
	/* A large sync would delay those of the raft log, so the device begins now. */
	if ((e = write_unwritten_values(d)) == ERR_OK)
		disk_write_out(d->last.file, before, d->written - before);
	return e;
}

/* --- the copy --- */

static enum err end_value_copy(struct value_files *files, uint64_t number)
{
	struct value_dir *d = value_dir_of(files);
	char *from, *to;
	enum err e;

	if (d->copy == NULL)
		return ERR_OK;
	disk_close(&d->copy);
	if (number == COPY_NUMBER)
		return remove_value_file(files, COPY_NUMBER);
	/* An open file would keep its old bytes. */
	forget_value_file(files, number);
	from = value_file_path(d->path, COPY_NUMBER);
	to = value_file_path(d->path, number);
	if ((e = disk_rename(d->disk, from, to)) == ERR_OK)
		e = disk_sync_dir(d->disk, d->path);
	free(from);
	free(to);
	return e;
}

static enum err begin_value_copy(struct value_dir *d)
{
	char *path = value_file_path(d->path, COPY_NUMBER);
	enum err e = end_value_copy(&d->files, COPY_NUMBER);

	if (e == ERR_OK)
		e = d->disk->ops->open(d->disk, path, DISK_CREATE, &d->copy);
	free(path);
	return e;
}

static enum err append_to_value_copy(struct value_files *files, uint32_t offset, struct bytes from)
{
	struct value_dir *d = value_dir_of(files);
	enum err e = offset == 0 ? begin_value_copy(d) : ERR_OK;

	/* Requests wait for its sync, so that must find little to do. */
	if (e == ERR_OK && (e = d->disk->ops->write(d->copy, offset, from)) == ERR_OK)
		disk_write_out(d->copy, offset, from.size);
	return e;
}

static enum err sync_value_copy(struct value_files *files)
{
	return disk_sync(value_dir_of(files)->copy);
}

/* --- reading --- */

/* Copies the end of a place that is not written yet, and shortens the place by that. False: it ends behind the file. */
static bool take_unwritten_part(const struct value_dir *d, struct value_place *p, uint8_t *to)
{
	uint64_t end = (uint64_t)p->offset + p->size;
	uint32_t from = p->offset > d->written ? p->offset : d->written;

	if (!is_last_value_file(d, p->file) || end <= from)
		return true;
	if (end > d->written + d->unwritten.size)
		return false;
	p->size = from - p->offset;
	memcpy(to + p->size, d->unwritten.data + (from - d->written), (size_t)(end - from));
	return true;
}

static enum err reopen_value_file(struct value_files *files, uint64_t number)
{
	struct value_dir *d = value_dir_of(files);
	struct disk_file *f;

	if (is_last_value_file(d, number))
		return switch_last_value_file(d, number, d->written + (uint32_t)d->unwritten.size);
	forget_value_file(files, number);
	return find_value_file(d, number, &f);
}

static enum err read_value_place(
    struct value_dir *d, struct disk_file *f, struct value_place p, enum value_access access, uint8_t *to)
{
	size_t got = 0;
	const enum err e = value_file_read(f, p, access, to, &got);

	if (e == ERR_DAMAGED)
		return report_value_damage(&d->files, p, "the device cannot read it");
	if (e == ERR_OK && got < p.size)
		return report_value_damage(&d->files, p, "it ends before this value");
	return e;
}

static enum err read_value_bytes(
    struct value_files *files, struct value_place p, enum value_access access, uint8_t *to)
{
	struct value_dir *d = value_dir_of(files);
	struct disk_file *f;
	enum err e;

	if (!take_unwritten_part(d, &p, to))
		return report_value_damage(files, p, "it ends before this value");
	if (p.size == 0)
		return ERR_OK;
	if ((access == VALUE_FROM_DEVICE && (e = await_value_sync(d, p.file)) != ERR_OK) ||
	    (e = find_value_file(d, p.file, &f)) != ERR_OK)
		return e;
	if (access == VALUE_IF_CACHED && disk_read_cached(f, p.offset, to, p.size))
		return ERR_OK;
	if (access == VALUE_IF_CACHED) {
		disk_announce(f, p.offset, p.size);
		return ERR_BUSY;
	}
	return read_value_place(d, f, p, access, to);
}

/* --- reading on other threads --- */

static struct value_loan *lend_value_file(struct value_files *files, uint64_t number)
{
	struct value_dir *d = value_dir_of(files);
	const struct open_value_file *f =
	    is_last_value_file(d, number) ? &d->last : &d->slots[number % OPEN_FILES];

	return f->file != NULL && f->number == number ? (struct value_loan *)disk_share(f->file) : NULL;
}

static bool is_value_written(struct value_files *files, struct value_place p)
{
	const struct value_dir *d = value_dir_of(files);

	return !is_last_value_file(d, p.file) || (uint64_t)p.offset + p.size <= d->written;
}

static struct value_fetch *plan_value_fetch(
    struct value_files *files, const struct value_place *places, size_t count, struct value_load *load)
{
	struct value_dir *d = value_dir_of(files);

	/* An error stays in the queue, for the read that follows. */
	for (size_t i = 0; load != NULL && load->access == VALUE_FROM_DEVICE && i < count; i++)
		(void)await_value_sync(d, places[i].file);
	return value_file_plan_fetch(d->disk, d->path, places, count, load);
}

/* --- recovery --- */

/* The cached pages of these files can be believed, unlike the other files of a state (docs/decisions/0041): a commit counts
 * only bytes whose sync has succeeded. */
static enum err cut_value_file(struct value_files *files, struct value_place whole)
{
	struct value_dir *d = value_dir_of(files);
	/* It stays open, so that no read needs a further descriptor. */
	struct open_value_file *f = &d->slots[whole.file % OPEN_FILES];
	uint64_t size;
	enum err e;

	if ((e = open_value_file(d, whole.file, DISK_WRITE, f)) != ERR_OK ||
	    (e = disk_size(f->file, &size)) != ERR_OK)
		return e;
	if (size < whole.size) {
		whole.offset = (uint32_t)size;
		e = report_value_damage(&d->files, whole, "it ends here, and was longer");
	} else if (size > whole.size && (e = disk_resize(f->file, whole.size)) == ERR_OK &&
		   disk_sync(f->file) != ERR_OK) {
		/* The first sync may report a write of an earlier process, to the part that is cut now. */
		e = disk_sync(f->file);
	}
	return e;
}

struct value_sweep {
	struct value_dir *dir;
	const uint64_t *kept;
	size_t count;
	bool removed;
	enum err error;
};

static int compare_kept_file(const void *number, const void *kept)
{
	uint64_t a = *(const uint64_t *)number, b = *(const uint64_t *)kept;

	return (a > b) - (a < b);
}

static void remove_unless_kept(void *arg, const char *name)
{
	struct value_sweep *s = arg;
	uint64_t number;

	if (s->error != ERR_OK || !value_file_is_name(name))
		return;
	number = value_file_number(name);
	if (bsearch(&number, s->kept, s->count, sizeof(*s->kept), compare_kept_file) != NULL)
		return;
	s->removed = true;
	s->error = remove_value_file(&s->dir->files, number);
}

static enum err sweep_value_dir(struct value_files *files, const uint64_t *kept, size_t count)
{
	struct value_sweep s = { value_dir_of(files), kept, count, false, ERR_OK };
	enum err e = disk_list(s.dir->disk, s.dir->path, remove_unless_kept, &s);

	if (e != ERR_OK)
		return e;
	/* The number of a file that no commit knew is used again. */
	return s.error == ERR_OK && s.removed ? disk_sync_dir(s.dir->disk, s.dir->path) : s.error;
}

static const struct value_files_ops value_dir_ops = {
	.cut = cut_value_file,
	.sweep = sweep_value_dir,
	.append = append_value_bytes,
	.sync = sync_value_files,
	.finish_syncs = finish_value_syncs,
	.read = read_value_bytes,
	.reopen = reopen_value_file,
	.plan_fetch = plan_value_fetch,
	.lend = lend_value_file,
	.loans = &value_file_loans,
	.is_written = is_value_written,
	.report = report_value_damage,
	.link = link_value_file,
	.copy = append_to_value_copy,
	.sync_copy = sync_value_copy,
	.end_copy = end_value_copy,
	.forget = forget_value_file,
	.remove = remove_value_file,
};

struct value_files *value_dir_new(const struct value_dir_options *o)
{
	struct value_dir *d = xcalloc(1, sizeof(*d));

	d->files = (struct value_files){ &value_dir_ops, o->value_bytes_least, o->file_bytes,
		sync_queue_new(o->disk), false };
	d->disk = o->disk;
	d->path = xstrdup(o->path);
	return &d->files;
}

void value_dir_use_reserve(struct value_files *files)
{
	value_dir_of(files)->uses_reserve = true;
}

void value_dir_free(struct value_files *files)
{
	struct value_dir *d = value_dir_of(files);

	if (d == NULL)
		return;
	sync_queue_free(files->syncs);
	close_value_slots(d);
	disk_close(&d->last.file);
	disk_close(&d->copy);
	buf_free(&d->unwritten);
	free(d->path);
	free(d);
}
