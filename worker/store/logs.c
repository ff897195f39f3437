#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/os/disk.h"
#include "common/report/log.h"
#include "worker/store/logs.h"
#include "worker/store/page_format.h"

#define READ_BYTES ((size_t)256 * 1024)

/* The head of a record, in the machine's byte order (HDR in log.h of Berkeley DB 5.3), and the first record of a file
 * (LOGP). `before` is the offset of the previous record. A length of 0 means that no records follow. */
struct record_head {
	uint32_t before, bytes, checksum;
};
struct log_head {
	struct record_head record;
	uint32_t magic, version, file_bytes, unused;
};

/* The file that is being checked. */
struct walk {
	const char *home;
	uint32_t number;
	struct disk *directory;
	struct disk_file *file;
	uint64_t size;
	uint64_t at; /* where the next record begins */
	uint64_t last; /* where the last one began */
	uint32_t first_before; /* `before` of the first record */
	struct buf loaded;
	uint64_t loaded_at;
};

static enum err report_log_damage(const struct walk *w, const char *reason)
{
	log_errorx("the state is damaged file=%s/log.%010" PRIu32 " offset=%" PRIu64 " reason=\"%s\"",
	    w->home, w->number, w->at, reason);
	return ERR_DAMAGED;
}

/* *out borrows `size` bytes at w->at until the next call. */
static enum err load_log_bytes(struct walk *w, size_t size, const uint8_t **out)
{
	const size_t most = MAX(size, READ_BYTES);
	enum err e = ERR_OK;

	if (w->at + size > w->loaded_at + w->loaded.size) {
		buf_clear(&w->loaded);
		w->loaded_at = w->at;
		e = disk_read(w->file, w->at, buf_reserve(&w->loaded, most), most, &w->loaded.size);
	}
	*out = w->loaded.data + (w->at - w->loaded_at);
	if (e == ERR_DAMAGED || (e == ERR_OK && w->loaded.size < size))
		return report_log_damage(w, "the device cannot read it");
	return e;
}

/* Reads and checks one record; *more is false at the end. */
static enum err walk_record(struct walk *w, bool *more)
{
	struct record_head h;
	const uint8_t *record;
	enum err e;

	*more = false;
	if (w->size - w->at < sizeof(h))
		return ERR_OK;
	if ((e = load_log_bytes(w, sizeof(h), &record)) != ERR_OK)
		return e;
	memcpy(&h, record, sizeof(h));
	if (h.bytes == 0)
		return ERR_OK;
	if (h.bytes < sizeof(h) || h.bytes > w->size - w->at)
		return report_log_damage(w, "a record has a wrong length");
	if ((e = load_log_bytes(w, h.bytes, &record)) != ERR_OK)
		return e;
	if ((page_sum(0, record + sizeof(h), h.bytes - sizeof(h)) ^ h.before ^ h.bytes) != h.checksum)
		return report_log_damage(w, "the checksum of a record is wrong");
	if (w->at == 0)
		w->first_before = h.before;
	else if (h.before != w->last)
		return report_log_damage(w, "a record does not follow the one before");
	w->last = w->at;
	w->at += h.bytes;
	*more = true;
	return ERR_OK;
}

static enum err walk_records(struct walk *w, uint64_t until)
{
	enum err e = ERR_OK;
	bool more = true;

	while (e == ERR_OK && more && w->at < until)
		e = walk_record(w, &more);
	if (e == ERR_OK && w->at < until && until != UINT64_MAX)
		e = report_log_damage(w, "it ends before what was synced");
	return e;
}

/* Checks the head of a file, even beyond the synced position, because Berkeley DB trusts its length. */
static enum err check_log_head(struct walk *w)
{
	struct log_head head;
	const uint8_t *first;
	enum err e = ERR_OK;

	if (w->size < sizeof(head) || (e = load_log_bytes(w, sizeof(head), &first)) != ERR_OK)
		return e;
	memcpy(&head, first, sizeof(head));
	/* Berkeley DB itself recognizes a file whose head was not written because of a crash. */
	if ((head.record.bytes == 0 && head.magic == 0 && head.file_bytes == 0) ||
	    head.record.bytes == sizeof(head))
		return ERR_OK;
	return report_log_damage(w, "its head has a wrong length");
}

/* Berkeley DB reads beyond the synced position, and must not meet an unreadable sector there. */
static enum err read_log_rest(struct walk *w)
{
	const uint8_t *rest;
	enum err e = ERR_OK;

	for (; e == ERR_OK && w->at < w->size; w->at = w->loaded_at + w->loaded.size)
		e = load_log_bytes(w, 1, &rest);
	return e;
}

static enum err open_log_file(struct walk *w)
{
	char *name = xasprintf("log.%010" PRIu32, w->number);
	enum err e = disk_open(w->directory, name, DISK_READ, &w->file);

	free(name);
	w->at = w->last = w->loaded_at = 0;
	buf_clear(&w->loaded);
	if (e == ERR_NOT_FOUND)
		return report_log_damage(w, "it is missing");
	if (e != ERR_OK || (e = disk_sync(w->file)) != ERR_OK)
		return e;
	return disk_size(w->file, &w->size);
}

/* Checks one file. `before` is the offset of the last record in the file before it, if that was checked. */
static enum err check_file(struct walk *w, struct synced_lsn whole, const uint64_t *before)
{
	uint64_t until = w->number < whole.file ? UINT64_MAX : w->number == whole.file ? whole.offset : 0;
	enum err e;

	if ((e = open_log_file(w)) == ERR_OK && (e = check_log_head(w)) == ERR_OK)
		e = walk_records(w, until);
	if (e == ERR_OK && before != NULL && w->at > 0 && w->first_before != *before) {
		w->number--;
		w->at = *before;
		e = report_log_damage(w, "records after this one are missing");
	}
	if (e == ERR_OK)
		e = read_log_rest(w);
	disk_close(&w->file);
	return e;
}

static enum err check_log_files(struct walk *w, uint32_t first, uint32_t last, struct synced_lsn whole)
{
	uint64_t before = 0;
	enum err e = ERR_OK;

	for (uint32_t n = first; e == ERR_OK && n <= last; n++) {
		w->number = n;
		e = check_file(w, whole, n > first ? &before : NULL);
		before = w->last;
	}
	return e;
}

static bool log_file_exists(const char *home, uint32_t number)
{
	char *path = xasprintf("%s/log.%010" PRIu32, home, number);
	bool there = access(path, F_OK) == 0;

	free(path);
	return there;
}

/* A crash during the removal of old log files may leave some of them before a gap, because they are removed in any
 * order. They are not needed, and not checked. If a file that is needed is missing, Berkeley DB notices it. */
enum err logs_check(const char *home, struct synced_lsn whole)
{
	struct walk w = { .home = home, .directory = disk_posix_new(home) };
	uint32_t first = whole.file, last = whole.file;
	enum err e = ERR_OK;

	if (w.directory == NULL)
		return ERR_IO;
	while (first > 1 && log_file_exists(home, first - 1))
		first--;
	while (log_file_exists(home, last + 1))
		last++;
	if (last > 0)
		e = check_log_files(&w, first > 0 ? first : 1, last, whole);
	buf_free(&w.loaded);
	disk_posix_free(w.directory);
	return e;
}
