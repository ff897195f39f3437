#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/os/disk.h"
#include "common/os/disk_doubt.h"

enum err disk_open(struct disk *d, const char *path, enum disk_open how, struct disk_file **out)
{
	enum err e;

	*out = NULL;
	while ((e = d->ops->open(d, path, how, out)) == ERR_NO_SPACE && disk_relieve(d))
		;
	return e;
}

void disk_close(struct disk_file **f)
{
	if (*f != NULL && atomic_fetch_sub(&(*f)->sharers, 1) == 0)
		(*f)->disk->ops->close(*f);
	*f = NULL;
}

struct disk_file *disk_share(struct disk_file *f)
{
	atomic_fetch_add(&f->sharers, 1);
	return f;
}

static __thread bool in_doubt;

void disk_set_doubt(bool doubt)
{
	in_doubt = doubt;
}

bool disk_in_doubt(void)
{
	return in_doubt;
}

/* A read may report a write that has failed, or an error that passes. So only a second error shows an unreadable sector. */
static enum err read_twice(enum err (*attempt)(struct disk_file *, uint64_t, void *, size_t, size_t *),
    struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got)
{
	enum err e = attempt(f, offset, to, size, got);

	if (e == ERR_IO)
		e = attempt(f, offset, to, size, got);
	in_doubt |= e == ERR_IO;
	return e == ERR_IO ? ERR_DAMAGED : e;
}

enum err disk_read(struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got)
{
	return read_twice(f->disk->ops->read, f, offset, to, size, got);
}

bool disk_read_cached(struct disk_file *f, uint64_t offset, void *to, size_t size)
{
	size_t got;

	if (f->disk->ops->read_cached != NULL)
		return f->disk->ops->read_cached(f, offset, to, size);
	return disk_read(f, offset, to, size, &got) == ERR_OK && got == size;
}

enum err disk_read_device(struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got)
{
	const struct disk_ops *ops = f->disk->ops;

	return read_twice(ops->read_device != NULL ? ops->read_device : ops->read, f, offset, to, size, got);
}

void disk_announce(struct disk_file *f, uint64_t offset, size_t size)
{
	if (f->disk->ops->announce != NULL)
		f->disk->ops->announce(f, offset, size);
}

void disk_write_out(struct disk_file *f, uint64_t offset, size_t size)
{
	if (f->disk->ops->write_out != NULL)
		f->disk->ops->write_out(f, offset, size);
}

enum err disk_write(struct disk_file *f, uint64_t offset, struct bytes from)
{
	enum err e;

	/* A failed write can be repeated, because nobody relies on it before the sync. */
	while ((e = f->disk->ops->write(f, offset, from)) == ERR_NO_SPACE && disk_relieve(f->disk))
		;
	return e;
}

enum err disk_sync(struct disk_file *f)
{
	return f->disk->ops->sync(f);
}

enum err disk_size(struct disk_file *f, uint64_t *out)
{
	return f->disk->ops->size(f, out);
}

enum err disk_resize(struct disk_file *f, uint64_t size)
{
	return f->disk->ops->resize(f, size);
}

enum err disk_drop_cache(struct disk_file *f)
{
	return f->disk->ops->drop_cache(f);
}

enum err disk_rename(struct disk *d, const char *from, const char *to)
{
	return d->ops->rename(d, from, to);
}

enum err disk_link(struct disk *d, const char *from, const char *to)
{
	return d->ops->link(d, from, to);
}

enum err disk_unlink(struct disk *d, const char *path)
{
	return d->ops->unlink(d, path);
}

enum err disk_make_dir(struct disk *d, const char *path)
{
	return d->ops->make_dir(d, path);
}

enum err disk_sync_dir(struct disk *d, const char *path)
{
	return d->ops->sync_dir(d, path);
}

enum err disk_list(struct disk *d, const char *path, void (*visit)(void *arg, const char *name), void *arg)
{
	return d->ops->list(d, path, visit, arg);
}

struct sought {
	const char *name;
	bool there;
};

static void compare_name(void *arg, const char *name)
{
	struct sought *s = arg;

	s->there |= strcmp(name, s->name) == 0;
}

enum err disk_find(struct disk *d, const char *path, const char *name, bool *there)
{
	struct sought s = { .name = name };
	enum err e = disk_list(d, path, compare_name, &s);

	*there = s.there;
	return e;
}

enum err disk_space(struct disk *d, uint64_t *out)
{
	return d->ops->space(d, out);
}

bool disk_relieve(struct disk *d)
{
	return d->relief != NULL && d->relief->relieve(d->relief);
}

void disk_count_error(struct disk *d, int error)
{
	if (error == EIO)
		atomic_fetch_add(&d->errors, 1);
}

unsigned disk_errors(struct disk *d)
{
	return atomic_load(&d->errors);
}

enum err disk_read_whole(struct disk *d, const char *path, size_t most, struct buf *out)
{
	struct disk_file *f;
	uint64_t size;
	size_t got;
	enum err e;

	if ((e = disk_open(d, path, DISK_READ, &f)) != ERR_OK)
		return e;
	if ((e = disk_drop_cache(f)) != ERR_OK || (e = disk_size(f, &size)) != ERR_OK)
		goto out;
	if (size > most) {
		e = ERR_TOO_LARGE;
		goto out;
	}
	e = disk_read(f, 0, buf_reserve(out, (size_t)size), (size_t)size, &got);
	if (e == ERR_OK)
		out->size += got;
out:
	disk_close(&f);
	return e;
}

enum err disk_replace(struct disk *d, const char *dir, const char *path, struct bytes content)
{
	char *aside = xasprintf("%s.new", path);
	struct disk_file *f = NULL;
	enum err e;

	e = disk_unlink(d, aside); /* left behind by a crash */
	if (e != ERR_OK && e != ERR_NOT_FOUND)
		goto out;
	if ((e = disk_open(d, aside, DISK_CREATE, &f)) != ERR_OK)
		goto out;
	if ((e = disk_write(f, 0, content)) != ERR_OK)
		goto out;
	/* Before the rename: after a crash the name must lead to the complete old or new file. */
	if ((e = disk_sync(f)) != ERR_OK)
		goto out;
	if ((e = disk_rename(d, aside, path)) != ERR_OK)
		goto out;
	e = disk_sync_dir(d, dir);
out:
	disk_close(&f);
	free(aside);
	return e;
}
