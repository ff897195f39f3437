#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/report/log.h"
#include "worker/store/logs.h"
#include "worker/store/page_format.h"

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
	FILE *file;
	uint64_t size;
	uint64_t at; /* where the next record begins */
	uint64_t last; /* where the last one began */
	uint32_t first_before; /* `before` of the first record */
	struct buf record;
};

static enum err fail_log_check(const struct walk *w, const char *doing)
{
	enum err e = errno == ENOENT ? ERR_DAMAGED : err_from_errno(errno);

	log_error("cannot %s %s/log.%010" PRIu32, doing, w->home, w->number);
	return e;
}

static enum err report_log_damage(const struct walk *w, const char *reason)
{
	log_errorx("the state is damaged file=%s/log.%010" PRIu32 " offset=%" PRIu64 " reason=\"%s\"",
	    w->home, w->number, w->at, reason);
	return ERR_DAMAGED;
}

/* Reads and checks one record; *more is false at the end. */
static enum err walk_record(struct walk *w, bool *more)
{
	struct record_head h;
	size_t size;

	*more = false;
	if (w->size - w->at < sizeof(h))
		return ERR_OK;
	if (fread(&h, sizeof(h), 1, w->file) != 1)
		return fail_log_check(w, "read");
	if (h.bytes == 0)
		return ERR_OK;
	if (h.bytes < sizeof(h) || h.bytes > w->size - w->at)
		return report_log_damage(w, "a record has a wrong length");
	size = h.bytes - sizeof(h);
	buf_clear(&w->record);
	if (size > 0 && fread(buf_extend(&w->record, size), size, 1, w->file) != 1)
		return fail_log_check(w, "read");
	if ((page_sum(0, w->record.data, size) ^ h.before ^ h.bytes) != h.checksum)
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
	struct log_head head = { .magic = 0 };

	if (fread(&head, 1, sizeof(head), w->file) < sizeof(head) && ferror(w->file))
		return fail_log_check(w, "read");
	rewind(w->file);
	/* Berkeley DB itself recognizes a file whose head was not written because of a crash. */
	if (w->size < sizeof(head) || (head.record.bytes == 0 && head.magic == 0 && head.file_bytes == 0) ||
	    head.record.bytes == sizeof(head))
		return ERR_OK;
	return report_log_damage(w, "its head has a wrong length");
}

static enum err open_log_file(struct walk *w)
{
	char *path = xasprintf("%s/log.%010" PRIu32, w->home, w->number);
	off_t size;

	w->at = w->last = 0;
	w->file = fopen(path, "re");
	free(path);
	if (w->file == NULL && errno == ENOENT)
		return report_log_damage(w, "it is missing");
	if (w->file == NULL)
		return fail_log_check(w, "open");
	if (fdatasync(fileno(w->file)) == -1)
		return fail_log_check(w, "sync");
	if (fseeko(w->file, 0, SEEK_END) == -1 || (size = ftello(w->file)) == -1)
		return fail_log_check(w, "read");
	w->size = (uint64_t)size;
	rewind(w->file);
	return ERR_OK;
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
	if (w->file != NULL)
		fclose(w->file);
	w->file = NULL;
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
	struct walk w = { .home = home };
	uint32_t first = whole.file, last = whole.file;
	enum err e = ERR_OK;

	while (first > 1 && log_file_exists(home, first - 1))
		first--;
	while (log_file_exists(home, last + 1))
		last++;
	if (last > 0)
		e = check_log_files(&w, first > 0 ? first : 1, last, whole);
	buf_free(&w.record);
	return e;
}
