#define _GNU_SOURCE
#include "worker/store/read_back.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/report/log.h"
#include "worker/store/handles.h"

/* Places in a page, in the machine's byte order (PAGE and BTMETA of Berkeley DB 5.3). Page 0 has the metadata. */
#define LAST_PAGE_AT 32
#define CHECKSUM_AT 28
#define META_CHECKSUM_AT 492
#define CHECKSUM_BYTES 4

/* A slice of the file of the tables, as the device has it. */
struct device_slice {
	struct environment *environment;
	db_pgno_t first, count;
	uint8_t *pages; /* aligned, for direct reads */
};

/* What lies beyond the end of the file reads as zeros. A direct read may report a write that has failed, which the next sync
 * does too. So only a second error shows that the sector is unreadable. */
static enum err read_device_slice(struct device_slice *d)
{
	const struct environment *s = d->environment;
	size_t size = (size_t)d->count * PAGE_BYTES;
	off_t offset = (off_t)d->first * PAGE_BYTES;
	ssize_t got = pread(s->pages, d->pages, size, offset);
	enum err e;

	/* Some filesystems accept O_DIRECT, and then want a larger alignment. */
	if (got == -1 && errno == EINVAL)
		fcntl(s->pages, F_SETFL, 0);
	if (got == -1 && (got = pread(s->pages, d->pages, size, offset)) == -1) {
		e = errno == EIO ? ERR_DAMAGED : err_from_errno(errno);
		log_error("state: cannot read %s/" STATE_FILE " at offset %lld", s->home, (long long)offset);
		return e;
	}
	memset(d->pages + got, 0, size - (size_t)got);
	return ERR_OK;
}

/* A page begins with the position of the log record that changed it last. */
static bool must_be_on_device(const struct environment *s, const void *page)
{
	const DB_LSN *changed = page;

	/* NOLINTNEXTLINE(clang-analyzer-core.Undefined*): it assumes that handles_fail() may return ERR_OK. */
	return ((uint64_t)changed->file << 32 | changed->offset) < s->checkpointed;
}

/* Berkeley DB puts the checksum only into the copy that it writes. */
static bool pages_are_equal(db_pgno_t number, const uint8_t *a, const uint8_t *b)
{
	size_t checksum = number == 0 ? META_CHECKSUM_AT : CHECKSUM_AT, rest = checksum + CHECKSUM_BYTES;

	return memcmp(a, b, checksum) == 0 && memcmp(a + rest, b + rest, PAGE_BYTES - rest) == 0;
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

/* *differing is the first such page, or NO_PAGE. */
static enum err compare_device_slice(struct device_slice *d, uint64_t *differing)
{
	uint32_t page[PAGE_BYTES / sizeof(uint32_t)];
	enum err e = read_device_slice(d);

	*differing = NO_PAGE;
	for (db_pgno_t i = 0; e == ERR_OK && *differing == NO_PAGE && i < d->count; i++)
		if ((e = copy_page(d->environment, d->first + i, page)) == ERR_OK &&
		    must_be_on_device(d->environment, page) &&
		    !pages_are_equal(d->first + i, (uint8_t *)page, d->pages + (size_t)i * PAGE_BYTES))
			*differing = d->first + i;
	return e;
}

/* A page may differ and be sound: a checkpoint has ended since the slice was read, or has found nothing to do and left the
 * page dirty. So it is damage only if it still differs when no page is dirty. */
static enum err check_device_slice(struct device_slice *d)
{
	struct environment *s = d->environment;
	uint64_t differing;
	int written, error;
	enum err e = compare_device_slice(d, &differing);

	if (e != ERR_OK || differing == NO_PAGE)
		return e;
	if ((error = s->env->memp_trickle(s->env, 100, &written)) != 0)
		return handles_fail(s, "write its pages", error);
	if ((e = compare_device_slice(d, &differing)) != ERR_OK || differing == NO_PAGE)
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

enum err read_back_pages(struct table *t, uint64_t *offset, size_t bytes, bool *more)
{
	struct device_slice d = { .environment = handles_enter(t),
		.first = (db_pgno_t)(*offset / PAGE_BYTES) };
	uint64_t pages, wanted = (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
	enum err e = count_pages(d.environment, &pages);
	uint8_t *memory;

	*more = false;
	if (e != ERR_OK || d.first >= pages)
		return e;
	d.count = (db_pgno_t)(wanted < pages - d.first ? wanted : pages - d.first);
	/* A filesystem without direct reads, such as tmpfs, has nothing behind its cache. */
	fcntl(d.environment->pages, F_SETFL, O_DIRECT);
	memory = xmalloc(((size_t)d.count + 1) * PAGE_BYTES);
	d.pages = memory + -(uintptr_t)memory % PAGE_BYTES;
	e = check_device_slice(&d);
	free(memory);
	*offset += (uint64_t)d.count * PAGE_BYTES;
	*more = d.first + d.count < pages;
	return e;
}
