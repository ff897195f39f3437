#define _GNU_SOURCE
#include "worker/store/read_back.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/os/disk.h"
#include "common/os/disk_doubt.h"
#include "common/report/log.h"
#include "worker/kv/values/value_files.h"
#include "worker/store/doublewrite.h"
#include "worker/store/handles.h"

/* In page 0, in the machine's byte order. */
#define LAST_PAGE_AT 32

/* A slice of the file of the tables, as the device has it. It is one allocation, and does not point to its environment. */
struct device_slice {
	struct value_fetch fetch;
	db_pgno_t first, count;
	uint64_t checkpointed; /* that of the environment, before the pages were read */
	bool is_read; /* by the fetch */
	uint8_t *pages; /* aligned, for direct reads */
	char path[];
};

/* What lies beyond the end of the file reads as zeros. A direct read may report a write that has failed, which the next sync
 * does too. So only a second error shows that the sector is unreadable. False: see errno. */
static bool read_device_slice(const struct device_slice *d, int fd)
{
	size_t size = (size_t)d->count * PAGE_BYTES;
	off_t offset = (off_t)d->first * PAGE_BYTES;
	ssize_t got;

	disk_prepare_direct_read(fd, (uint64_t)offset, size);
	/* A filesystem without direct reads, such as tmpfs, has nothing behind its cache. */
	fcntl(fd, F_SETFL, O_DIRECT);
	got = pread(fd, d->pages, size, offset);
	/* Some filesystems accept O_DIRECT, and then want a larger alignment. */
	if (got == -1 && errno == EINVAL)
		fcntl(fd, F_SETFL, 0);
	if (got == -1 && (got = pread(fd, d->pages, size, offset)) == -1)
		return false;
	memset(d->pages + got, 0, size - (size_t)got);
	return true;
}

/* It opens the file by itself, because the state may be closed meanwhile. */
static void wait_for_device_slice(struct value_fetch *fetch)
{
	struct device_slice *d = (struct device_slice *)fetch;
	int fd = open(d->path, O_RDONLY | O_CLOEXEC);

	if (fd == -1)
		return;
	/* The first read fills the kernel's cache. There Berkeley DB finds the pages that it lacks for the comparison. */
	if (pread(fd, d->pages, (size_t)d->count * PAGE_BYTES, (off_t)d->first * PAGE_BYTES) != -1)
		d->is_read = read_device_slice(d, fd);
	close(fd);
}

static struct device_slice *new_device_slice(const struct environment *s, uint64_t offset, size_t bytes)
{
	size_t count = (bytes + PAGE_BYTES - 1) / PAGE_BYTES,
	       path_bytes = strlen(s->home) + sizeof("/" STATE_FILE);
	struct device_slice *d = xmalloc(sizeof(*d) + path_bytes + (count + 1) * PAGE_BYTES);
	uint8_t *rest = (uint8_t *)d->path + path_bytes;

	*d = (struct device_slice){ .fetch.wait = wait_for_device_slice,
		.first = (db_pgno_t)(offset / PAGE_BYTES),
		.count = (db_pgno_t)count,
		.checkpointed = s->checkpointed,
		.pages = rest + -(uintptr_t)rest % PAGE_BYTES };
	snprintf(d->path, path_bytes, "%s/" STATE_FILE, s->home);
	return d;
}

struct value_fetch *read_back_plan(struct table *t, uint64_t offset, size_t bytes)
{
	return &new_device_slice(handles_enter(t), offset, bytes)->fetch;
}

/* A page begins with the position of the log record that changed it last. */
static bool must_be_on_device(const struct device_slice *d, const void *page)
{
	const DB_LSN *changed = page;

	/* NOLINTNEXTLINE(clang-analyzer-core.Undefined*): it assumes that handles_fail() may return ERR_OK. */
	return ((uint64_t)changed->file << 32 | changed->offset) < d->checkpointed;
}

static enum err copy_page(struct environment *s, db_pgno_t number, void *to)
{
	DB_MPOOLFILE *cache = s->db->get_mpf(s->db);
	void *page;
	int error = cache->get(cache, &number, NULL, 0, &page);

	if (error == 0) {
		memcpy(to, page, PAGE_BYTES);
		error = cache->put(cache, page, DB_PRIORITY_UNCHANGED, 0);
	}
	return error == 0 ? ERR_OK : handles_fail(s, "read a page", error);
}

/* *differing is the first such page below `end`, or NO_PAGE. */
static enum err compare_device_slice(
    struct environment *s, const struct device_slice *d, uint64_t end, uint64_t *differing)
{
	uint32_t page[PAGE_BYTES / sizeof(uint32_t)];
	enum err e = ERR_OK;

	*differing = NO_PAGE;
	for (db_pgno_t i = 0; e == ERR_OK && *differing == NO_PAGE && d->first + i < end; i++)
		if ((e = copy_page(s, d->first + i, page)) == ERR_OK && must_be_on_device(d, page) &&
		    !page_equals(d->first + i, (uint8_t *)page, d->pages + (size_t)i * PAGE_BYTES))
			*differing = d->first + i;
	return e;
}

/* Reads the pages up to `end` here and now, and compares them. */
static enum err find_differing_page(struct environment *s, uint64_t offset, uint64_t end, uint64_t *differing)
{
	struct device_slice *d = new_device_slice(s, offset, (size_t)(end * PAGE_BYTES - offset));
	enum err e;

	if (read_device_slice(d, s->pages)) {
		e = compare_device_slice(s, d, end, differing);
	} else {
		e = errno == EIO ? ERR_DAMAGED : err_from_errno(errno);
		disk_set_doubt(true);
		log_error("state: cannot read %s at offset %" PRIu64, d->path, offset);
	}
	free(d);
	return e;
}

/* A page may differ and be sound, if a checkpoint has found nothing to do and left it dirty. So it is damage only if it still differs
 * when no page is dirty. */
static enum err check_device_pages(struct environment *s, uint64_t offset, uint64_t end)
{
	uint64_t differing = NO_PAGE;
	int written, error;
	enum err e = find_differing_page(s, offset, end, &differing);

	if (e != ERR_OK || differing == NO_PAGE)
		return e;
	if ((error = s->env->memp_trickle(s->env, 100, &written)) != 0)
		return handles_fail(s, "write its pages", error);
	if (s->file.doublewrite != NULL && (e = doublewrite_sync(s->file.doublewrite)) != ERR_OK)
		return e;
	if ((e = find_differing_page(s, offset, end, &differing)) != ERR_OK || differing == NO_PAGE)
		return e;
	log_errorx("the state is damaged file=%s/" STATE_FILE " offset=%" PRIu64 " reason=\"page %" PRIu64
		   ": the device does not have what was written\"",
	    s->home, differing * PAGE_BYTES, differing);
	return ERR_DAMAGED;
}

static enum err count_pages(struct environment *s, uint64_t *count)
{
	uint32_t meta[PAGE_BYTES / sizeof(uint32_t)] = { 0 };
	enum err e = copy_page(s, 0, meta);

	*count = (uint64_t)meta[LAST_PAGE_AT / sizeof(uint32_t)] + 1;
	return e;
}

enum err read_back_pages(
    struct table *t, const struct value_fetch *fetched, uint64_t *offset, size_t bytes, bool *more)
{
	struct environment *s = handles_enter(t);
	const struct device_slice *d = (const struct device_slice *)fetched;
	uint64_t pages, first = *offset / PAGE_BYTES, end, differing = first;
	enum err e = count_pages(s, &pages);

	*more = false;
	if (e != ERR_OK || first >= pages)
		return e;
	end = MIN(first + (bytes + PAGE_BYTES - 1) / PAGE_BYTES, pages);
	assert(d == NULL ||
	       (fetched->wait == wait_for_device_slice && d->first == first && end - first <= d->count));
	if (d != NULL && d->is_read)
		e = compare_device_slice(s, d, end, &differing);
	if (e == ERR_OK && differing != NO_PAGE)
		e = check_device_pages(s, *offset, end);
	*offset = end * PAGE_BYTES;
	*more = end < pages;
	return e;
}
