#define _GNU_SOURCE /* strptime, scandirat, qsort_r */
#include "worker/backup/scheduled/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/conf/conf.h"
#include "common/crc.h"
#include "common/report/log.h"
#include "worker/backup/target/directory.h"
#include "worker/kv/image/image.h"

#define STAMP "%Y%m%dT%H%M%SZ-"
#define AGE_SUFFIX ".age"
#define READ_BYTES ((size_t)1024 * 1024)
/* One large sync at the end would hold up the Raft log, if that is on the same disk. */
#define SYNC_BYTES ((uint64_t)4 * 1024 * 1024)

void backup_files_name(struct backup_files *f, struct bytes directory, uint64_t cluster, const char *node)
{
	free(f->directory);
	free(f->prefix);
	free(f->partial);
	f->directory = bytes_dup_text(directory);
	/* A file's name has at most 255 bytes. The checksum keeps nodes apart whose names begin alike. */
	f->prefix = strlen(node) <= CONF_ID_BYTES_MAX
			? xasprintf("holdfast-%016" PRIx64 "-%s-", cluster, node)
			: xasprintf("holdfast-%016" PRIx64 "-%.*s~%08" PRIx32 "-", cluster, CONF_ID_BYTES_MAX,
			      node, crc32c(0, bytes_text(node)));
	for (char *slash; (slash = strchr(f->prefix, '/')) != NULL;)
		*slash = '_';
	f->partial = xasprintf("%spartial", f->prefix);
	f->begun = time(NULL);
	f->revision = UINT64_MAX;
	f->newest = (struct backup_file){ 0 };
}

static bool fail_backup_call(struct backup_files *f, const char *what)
{
	(void)target_fail(&f->target, ERR_IO, "cannot %s: %s%s", what, strerror(errno),
	    errno == EROFS ? " (under systemd, add the directory to ReadWritePaths=)" : "");
	return false;
}

/* --- names --- */

static char *name_backup(const struct backup_files *f, const struct backup_file *b)
{
	char stamp[32];
	struct tm tm;

	strftime(stamp, sizeof(stamp), STAMP, gmtime_r(&b->time, &tm));
	return xasprintf(
	    "%s%s%" PRIu64 ".backup%s", f->prefix, stamp, b->revision, b->is_encrypted ? AGE_SUFFIX : "");
}

/* A file is ours only if we would have given it exactly this name. */
static bool is_own_backup(const struct backup_files *f, const char *name, struct backup_file *out)
{
	struct tm tm = { 0 };
	struct stat s;
	char *rest, *again;
	bool same;

	if (!bytes_begins(bytes_text(name), bytes_text(f->prefix)) ||
	    (rest = strptime(name + strlen(f->prefix), STAMP, &tm)) == NULL ||
	    fstatat(f->dir, name, &s, AT_SYMLINK_NOFOLLOW) == -1 || !S_ISREG(s.st_mode))
		return false;
	*out = (struct backup_file){ timegm(&tm), strtoull(rest, NULL, 10), (uint64_t)s.st_size,
		strstr(rest, AGE_SUFFIX) != NULL };
	again = name_backup(f, out);
	same = strcmp(name, again) == 0;
	free(again);
	return same;
}

/* The revision comes first, because the clock may have been wrong. But one beyond the node's own is from before its disk was set back. */
static int newer_backup_first(const void *left, const void *right, void *own_revision)
{
	const struct backup_file *a = left, *b = right;
	const uint64_t own = *(const uint64_t *)own_revision;

	if ((a->revision > own) != (b->revision > own))
		return a->revision > own ? 1 : -1;
	if (a->revision != b->revision)
		return a->revision > b->revision ? -1 : 1;
	return (a->time < b->time) - (a->time > b->time);
}

/* The caller frees the list. NULL: the directory cannot be read. */
static struct backup_file *list_backups(struct backup_files *f, size_t *count)
{
	struct dirent **entries;
	int n = scandirat(f->dir, ".", &entries, NULL, NULL);
	struct backup_file *list;

	*count = 0;
	if (n == -1)
		return NULL;
	list = xcalloc((size_t)n + 1, sizeof(*list));
	for (int i = 0; i < n; i++) {
		*count += is_own_backup(f, entries[i]->d_name, &list[*count]);
		free(entries[i]);
		f->target.progress++;
	}
	free(entries);
	qsort_r(list, *count, sizeof(*list), newer_backup_first, &f->revision);
	return list;
}

/* A failure here does not spoil the new backup, so it is only logged. */
static void prune_backups(struct backup_files *f)
{
	size_t count;
	struct backup_file *list = list_backups(f, &count);

	if (list == NULL)
		log_warn("cannot list the backups in %s", f->directory);
	for (size_t i = f->keep; i < count; i++) {
		char *name = name_backup(f, &list[i]);

		if (newer_backup_first(&list[i], &f->newest, &f->revision) != 0 &&
		    unlinkat(f->dir, name, 0) == -1)
			log_warn("cannot remove the old backup %s/%s", f->directory, name);
		free(name);
		f->target.progress++;
	}
	free(list);
}

/* --- the directory --- */

static bool open_backup_directory(struct backup_files *f)
{
	f->dir = open(f->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return f->dir != -1 || fail_backup_call(f, "open the directory");
}

static void abandon_backup(struct backup_files *f)
{
	if (f->fd != -1)
		close(f->fd);
	if (f->dir != -1) {
		unlinkat(f->dir, f->partial, 0);
		close(f->dir);
	}
	f->fd = f->dir = -1;
	age_stream_fini(&f->age);
}

static bool inspect_backups(struct backup_files *f)
{
	struct backup_file *list;
	size_t count;
	bool is_listed;

	if (!open_backup_directory(f))
		return false;
	list = list_backups(f, &count);
	is_listed = list != NULL || fail_backup_call(f, "list the directory");
	/* A backup from the future would put off the next one, and silence the alert. */
	for (size_t i = 0; i < count; i++)
		if (list[i].time <= time(NULL) && list[i].time > f->newest.time)
			f->newest = list[i];
	free(list);
	abandon_backup(f);
	return is_listed;
}

/* --- a new backup --- */

static bool begin_backup_file(struct backup_files *f, uint64_t revision)
{
	f->revision = revision;
	if (!open_backup_directory(f))
		return false;
	/* The operator may have lowered `keep` to make room. */
	prune_backups(f);
	f->written = f->synced = 0;
	buf_clear(&f->header);
	if (f->recipients.count > 0 && !age_encrypt_begin(&f->age, &f->recipients, &f->header)) {
		(void)target_fail(&f->target, ERR_IO, "one of [backup] recipients is not a usable key");
		return false;
	}
	f->fd = openat(f->dir, f->partial, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	return f->fd != -1 || fail_backup_call(f, "create a file");
}

static bool sync_backup(struct backup_files *f)
{
	if (fdatasync(f->fd) == -1)
		return fail_backup_call(f, "sync the file");
	f->synced = f->written;
	/* The check must read from the device. */
	posix_fadvise(f->fd, 0, 0, POSIX_FADV_DONTNEED);
	return true;
}

static bool append_backup_frames(struct backup_files *f, struct bytes frames)
{
	uint64_t reserve = f->reserve;
	const enum err e = directory_append(&f->target, f->directory, f->fd, frames, &reserve);

	if (e == ERR_FULL) {
		(void)target_fail(&f->target, ERR_IO,
		    "less than %" PRIu64 " bytes would stay free; free some space, or lower [backup] keep",
		    reserve);
		return false;
	}
	if (e != ERR_OK)
		return fail_backup_call(f, "write the file");
	f->written += frames.size;
	return f->written - f->synced < SYNC_BYTES || sync_backup(f);
}

static bool append_backup_piece(struct backup_files *f, struct bytes frames, bool is_last)
{
	if (!f->age.has_key)
		return append_backup_frames(f, frames);
	buf_clear(&f->sealed);
	if (f->written == 0)
		buf_append(&f->sealed, buf_bytes(&f->header));
	age_encrypt(&f->age, frames, is_last, &f->sealed);
	return append_backup_frames(f, buf_bytes(&f->sealed));
}

/* The node has no identity. So it compares the header with the one that it wrote, and decrypts with the file's own key. */
static bool is_header_intact(struct backup_files *f)
{
	uint8_t *stored = buf_reserve(&f->sealed, f->header.size + 1);

	return lseek(f->fd, 0, SEEK_SET) == 0 &&
	       read(f->fd, stored, f->header.size) == (ssize_t)f->header.size &&
	       bytes_equal(bytes_of(stored, f->header.size), buf_bytes(&f->header));
}

/* Appends the content of the file's next piece. Returns as read(2), and sets *e if the piece cannot be decrypted. */
static ssize_t read_backup_piece(struct backup_files *f, struct age_stream *age, struct buf *to, enum err *e)
{
	uint8_t *room = buf_reserve(age->has_key ? &f->sealed : to, READ_BYTES);
	const ssize_t n = read(f->fd, room, READ_BYTES);

	if (n >= 0 && age->has_key)
		*e = age_decrypt(age, NULL, bytes_of(room, (size_t)n), n == 0, to);
	else if (n > 0)
		to->size += (size_t)n;
	return n;
}

static bool read_backup_back(struct backup_files *f, struct image_head *head)
{
	struct image_load *load = image_load_begin(NULL, FEATURE_LEVEL_MOST);
	struct age_stream age = age_read_back(&f->age);
	struct buf b = { 0 };
	enum err e = is_header_intact(f) ? ERR_OK : ERR_DAMAGED;
	bool good = false;
	ssize_t n = 0;

	while (e == ERR_OK && (n = read_backup_piece(f, &age, &b, &e)) > 0 && e == ERR_OK) {
		const size_t whole = image_frames_whole(buf_bytes(&b));

		e = image_load_frames(load, bytes_of(b.data, whole));
		buf_consume(&b, whole);
		f->target.progress++;
	}
	if (n == -1)
		fail_backup_call(f, "read the file back");
	else if (e != ERR_OK || image_load_frames(load, buf_bytes(&b)) != ERR_OK ||
		 image_load_end(load) != ERR_OK)
		(void)target_fail(&f->target, ERR_IO, "the file is damaged when read back: %s",
		    image_load_why(load)[0] != '\0' ? image_load_why(load) : "it cannot be decrypted");
	else
		good = image_load_head(load, head);
	image_load_free(load);
	age_stream_fini(&age);
	buf_free(&b);
	return good;
}

static bool publish_backup(struct backup_files *f, struct backup_file b)
{
	char *name = name_backup(f, &b);
	bool good = renameat(f->dir, f->partial, f->dir, name) == 0 && fsync(f->dir) == 0;

	if (good) {
		f->newest = b;
		log_info(
		    "a scheduled backup was saved file=%s/%s bytes=%" PRIu64, f->directory, name, b.bytes);
	} else {
		fail_backup_call(f, "rename the file");
	}
	free(name);
	return good;
}

static bool finish_backup_file(struct backup_files *f)
{
	struct image_head head;

	if (!sync_backup(f) || !read_backup_back(f, &head) ||
	    !publish_backup(f, (struct backup_file){ f->begun, head.revision, f->written, f->age.has_key }))
		return false;
	prune_backups(f);
	abandon_backup(f);
	return true;
}

enum err backup_files_run(struct uploader *u, struct upload_job *j)
{
	struct backup_files *f = (struct backup_files *)u->writer.target;

	if (j->task == UPLOAD_INSPECT)
		return inspect_backups(f) ? ERR_OK : ERR_IO;
	if (j->task == UPLOAD_ABANDON) {
		abandon_backup(f);
		return ERR_OK;
	}
	/* Pieces that were queued behind a failed one must not finish the file. */
	u->is_writing = (j->is_first ? begin_backup_file(f, j->file.end.revision) : u->is_writing) &&
			append_backup_piece(f, blob_bytes(j->piece), j->is_last) &&
			(!j->is_last || finish_backup_file(f));
	return u->is_writing ? ERR_OK : ERR_IO;
}
