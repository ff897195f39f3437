#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/crc.h"
#include "common/os/disk.h"
#include "common/random.h"
#include "common/report/log.h"
#include "common/wire.h"
#include "worker/store/dir.h"
#include "worker/store/synced.h"

#define NAME "synced"
#define FORMAT 1
/* Each copy has a block of its own: format u32, file u32, offset u32, CRC-32C of these; size u64, CRC-32C of the size
 * and the first three fields; the epoch u64 and its CRC likewise. Older versions write only the first four or six fields.
 * They truncate the file of the tables without lowering the size, or write pages without copies. The further CRCs then no
 * longer match, which makes their numbers unknown. */
#define SIZE_AT 16
#define EPOCH_AT 28
#define COPY_BYTES 40
#define COPY_APART 4096
#define FILE_BYTES (2 * COPY_APART)

struct synced {
	int fd;
	pthread_mutex_t lock;
	_Atomic uint64_t place; /* file and offset in one word, read without the lock */
	uint64_t size; /* the least length of the file of the tables */
	_Atomic uint64_t epoch;
	_Atomic uint64_t truncations; /* of that file */
	unsigned copy; /* the copy that was written last */
	atomic_bool needed; /* for synced_was_needed() */
};

static enum err fail_synced(const char *doing, const char *home)
{
	enum err e = err_from_errno(errno);

	log_error("cannot %s %s/" NAME, doing, home);
	return e;
}

/* Continues from the first CRC instead of including it, which would give the same sum for any position. */
static uint32_t sum_of_number(const uint8_t *at, size_t field)
{
	return crc32c(wire_load_u32(at + 12), bytes_of(at + field, 8));
}

static void encode_number(uint8_t *at, size_t field, uint64_t number)
{
	wire_store_u64(at + field, number);
	wire_store_u32(at + field + 8, sum_of_number(at, field));
}

static void encode(uint8_t *at, struct synced_lsn p, uint64_t size, uint64_t epoch)
{
	wire_store_u32(at, FORMAT);
	wire_store_u32(at + 4, p.file);
	wire_store_u32(at + 8, p.offset);
	wire_store_u32(at + 12, crc32c(0, bytes_of(at, 12)));
	encode_number(at, SIZE_AT, size);
	encode_number(at, EPOCH_AT, epoch);
}

static bool decode(const uint8_t *at, struct synced_lsn *p)
{
	*p = (struct synced_lsn){ wire_load_u32(at + 4), wire_load_u32(at + 8) };
	return wire_load_u32(at) == FORMAT && wire_load_u32(at + 12) == crc32c(0, bytes_of(at, 12));
}

static uint64_t decode_number(const uint8_t *at, size_t field)
{
	return wire_load_u32(at + field + 8) == sum_of_number(at, field) ? wire_load_u64(at + field) : 0;
}

static uint64_t pack(struct synced_lsn p)
{
	return (uint64_t)p.file << 32 | p.offset;
}

/* The file gets its name only when it is whole, because that name marks a complete state. */
enum err synced_make(const char *home)
{
	uint8_t content[FILE_BYTES] = { 0 };
	struct disk *d;
	enum err e;

	if (synced_exists(home)) {
		errno = EEXIST;
		return fail_synced("make", home);
	}
	encode(content, (struct synced_lsn){ 0, 0 }, 0, 0);
	encode(content + COPY_APART, (struct synced_lsn){ 0, 0 }, 0, 0);
	d = disk_posix_new(home);
	e = d == NULL ? ERR_IO : disk_replace(d, "", NAME, bytes_of(content, sizeof(content)));
	disk_posix_free(d);
	/* The disk does not name the directory, and does not log a lack of space. */
	if (e != ERR_OK)
		log_errorx("cannot create %s/" NAME ": %s", home, err_text(e));
	return e;
}

static enum err report_synced_damage(const char *home, const char *reason)
{
	log_errorx("the state is damaged file=%s/" NAME " reason=\"%s\"", home, reason);
	return ERR_DAMAGED;
}

static bool is_second_copy_newer(uint8_t content[2][COPY_BYTES], const struct synced_lsn places[2])
{
	if (pack(places[0]) != pack(places[1]))
		return pack(places[0]) < pack(places[1]);
	return decode_number(content[0], EPOCH_AT) < decode_number(content[1], EPOCH_AT);
}

/* An unreadable copy is damage even beside a whole one, because the kernel must read its block before it can write it. */
static enum err read_copies(struct synced *m, const char *home)
{
	uint8_t content[2][COPY_BYTES] = { { 0 } };
	struct synced_lsn places[2];
	bool whole[2];
	enum err e;

	for (uint64_t i = 0; i < 2; i++) {
		if ((e = dir_read(home, NAME, i * COPY_APART, content[i], COPY_BYTES)) != ERR_OK)
			return e;
		whole[i] = decode(content[i], &places[i]);
	}
	if (!whole[0] && !whole[1])
		return report_synced_damage(home, "both of its copies are damaged");
	m->copy = !whole[0] || (whole[1] && is_second_copy_newer(content, places)) ? 1 : 0;
	m->place = pack(places[m->copy]);
	m->size = decode_number(content[m->copy], SIZE_AT);
	m->epoch = decode_number(content[m->copy], EPOCH_AT);
	return ERR_OK;
}

enum err synced_open(struct synced **out, const char *home)
{
	struct synced *m = xcalloc(1, sizeof(*m));
	char *path = xasprintf("%s/" NAME, home);
	enum err e;

	m->fd = open(path, O_RDWR | O_CLOEXEC);
	pthread_mutex_init(&m->lock, NULL);
	if (m->fd == -1 && (errno == ENOENT || errno == ENOTDIR))
		e = report_synced_damage(home, "it is missing");
	else
		e = m->fd == -1 ? fail_synced("open", home) : read_copies(m, home);
	free(path);
	if (e != ERR_OK) {
		synced_close(m);
		m = NULL;
	}
	*out = m;
	return e;
}

void synced_close(struct synced *m)
{
	if (m == NULL)
		return;
	if (m->fd != -1)
		close(m->fd);
	pthread_mutex_destroy(&m->lock);
	free(m);
}

bool synced_exists(const char *home)
{
	char *path = xasprintf("%s/" NAME, home);
	bool there = access(path, F_OK) == 0;

	free(path);
	return there;
}

struct synced_lsn synced_lsn(struct synced *m)
{
	uint64_t p = m->place;

	return (struct synced_lsn){ (uint32_t)(p >> 32), (uint32_t)p };
}

/* Overwrites the older copy. */
static enum err write_next(struct synced *m, struct synced_lsn place)
{
	uint8_t content[COPY_BYTES];
	unsigned copy = 1 - m->copy;

	assert(pack(place) >= m->place);
	encode(content, place, m->size, m->epoch);
	ssize_t written = pwrite(m->fd, content, sizeof(content), (off_t)copy * COPY_APART);

	if (written != -1 && written != (ssize_t)sizeof(content))
		return ERR_IO; /* a short write does not set errno */
	if (written == -1 || fdatasync(m->fd) == -1)
		return err_from_errno(errno);
	m->copy = copy;
	m->place = pack(place);
	return ERR_OK;
}

static enum err tell_failure(enum err e)
{
	if (e != ERR_OK)
		log_errorx("state: cannot record how far its log is synced: %s", err_text(e));
	return e;
}

enum err synced_raise(struct synced *m, struct synced_lsn place)
{
	enum err e = ERR_OK;

	/* Check without the lock first. Most pages refer to an earlier position, and must not wait while another thread
	 * syncs. */
	if (pack(place) <= m->place)
		return ERR_OK;
	pthread_mutex_lock(&m->lock);
	if (pack(place) > m->place)
		e = write_next(m, place);
	pthread_mutex_unlock(&m->lock);
	return tell_failure(e);
}

/* A page begins with the position of the log record that changed it last. The synced position must be beyond that
 * record, hence the + 1. */
enum err synced_page(struct synced *m, const void *page)
{
	const uint32_t *at = page;

	m->needed = true;
	return synced_raise(m, (struct synced_lsn){ at[0], at[1] + 1 });
}

uint64_t synced_size(struct synced *m)
{
	return m->size;
}

/* Other threads may write to the file and truncate it during the sync, which does not hold the lock. After a truncation
 * the measured length is out of date, so the next call measures it again. */
enum err synced_measure(struct synced *m, int pages)
{
	uint64_t truncations = m->truncations;
	struct stat st;

	if (fstat(pages, &st) == -1 || fdatasync(pages) == -1)
		return tell_failure(err_from_errno(errno));
	pthread_mutex_lock(&m->lock);
	if (truncations == m->truncations)
		m->size = (uint64_t)st.st_size;
	pthread_mutex_unlock(&m->lock);
	return ERR_OK;
}

/* Lowers the size in both copies, because either may be the one that survives. Lowers it by more than necessary,
 * because pages at the end are often removed one by one. */
static enum err lower_size(struct synced *m, uint64_t size)
{
	enum err e;

	if (size >= m->size)
		return ERR_OK;
	m->size = size - size / 8;
	if ((e = write_next(m, synced_lsn(m))) == ERR_OK)
		e = write_next(m, synced_lsn(m));
	return tell_failure(e);
}

int synced_truncate(struct synced *m, int pages, off_t size)
{
	int bad = -1;

	pthread_mutex_lock(&m->lock);
	if (lower_size(m, (uint64_t)size) == ERR_OK)
		bad = ftruncate(pages, size);
	else
		errno = EIO;
	m->truncations++;
	pthread_mutex_unlock(&m->lock);
	return bad;
}

uint64_t synced_epoch(struct synced *m)
{
	return m->epoch;
}

/* The numbers rise, so that they tell which copy of the content is newer. */
enum err synced_next_epoch(struct synced *m)
{
	enum err e;

	pthread_mutex_lock(&m->lock);
	m->epoch = 1 + (m->epoch != 0 ? m->epoch : random_secret() / 2);
	e = write_next(m, synced_lsn(m));
	pthread_mutex_unlock(&m->lock);
	return tell_failure(e);
}

bool synced_was_needed(struct synced *m)
{
	return atomic_exchange(&m->needed, false);
}
