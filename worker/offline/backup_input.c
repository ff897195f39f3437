#include "worker/offline/backup_input.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "common/format/file_format.h"
#include "common/format/snapshot_file.h"
#include "common/report/log.h"

#define READ_BYTES ((size_t)1024 * 1024)
#define FRAME_HEAD_BYTES 8
#define PROGRESS_EVERY span_ms(2000)

const char *backup_input_name(const char *name)
{
	return strcmp(name, "-") == 0 ? "standard input" : name;
}

static enum err report_backup_damage(const struct backup_input *b, const char *reason)
{
	log_errorx("%s: the backup is corrupt offset=%" PRIu64 " reason=\"%s\"", backup_input_name(b->name),
	    b->offset, reason);
	return ERR_DAMAGED;
}

static enum err take_from_file(struct backup_input *b, struct bytes piece)
{
	enum err e = snapshot_reader_put(b->reader, piece, &b->buf);

	b->ended = piece.size == 0;
	return e == ERR_OK ? ERR_OK : report_backup_damage(b, SNAPSHOT_DAMAGE);
}

/* Reads until the buffer has `size` bytes or the input ends. */
static enum err read_up_to(struct backup_input *b, size_t size)
{
	while (b->buf.size < size && !b->ended) {
		uint8_t *room = buf_reserve(&b->file, READ_BYTES);
		const ssize_t n = b->decrypted != NULL ? (ssize_t)fread(room, 1, READ_BYTES, b->decrypted)
						       : read(STDIN_FILENO, room, READ_BYTES);
		enum err e;

		if (b->age.error != ERR_OK)
			return b->age.error;
		if (n == -1 && errno == EINTR)
			continue;
		if (n == -1) {
			log_error("cannot read the backup %s offset=%" PRIu64, backup_input_name(b->name),
			    b->offset + b->buf.size);
			return ERR_IO;
		}
		if ((e = take_from_file(b, bytes_of(b->file.data, (size_t)n))) != ERR_OK)
			return e;
	}
	return ERR_OK;
}

/* The size of the first frame, as its head says. Bytes that cannot begin a frame count as one, which
 * image_load_frames() refuses. */
static size_t frame_size(const struct backup_input *b)
{
	struct bytes head = bytes_of(b->buf.data, FRAME_HEAD_BYTES);

	return image_frames_whole(head) > 0 ? FRAME_HEAD_BYTES : FRAME_HEAD_BYTES + wire_load_u32(head.data);
}

/* The next frame, borrowed until the next call; ERR_NOT_FOUND after the last. */
static enum err next_backup_frame(struct backup_input *b, struct bytes *frame)
{
	size_t size;
	enum err e;

	if ((e = read_up_to(b, FRAME_HEAD_BYTES)) != ERR_OK)
		return e;
	if (b->buf.size == 0)
		return b->offset == 0 ? report_backup_damage(b, "it is empty") : ERR_NOT_FOUND;
	if (b->buf.size < FRAME_HEAD_BYTES)
		return report_backup_damage(b, "it ends in the middle of a frame");
	size = frame_size(b);
	if ((e = read_up_to(b, size)) != ERR_OK)
		return e;
	if (b->buf.size < size)
		return report_backup_damage(b, "it ends in the middle of a frame");
	*frame = bytes_of(b->buf.data, size);
	return ERR_OK;
}

static void log_restoring(void *arg, const char *doing, uint64_t done, uint64_t total)
{
	struct backup_input *b = arg;
	struct instant now = clock_now();

	(void)total;
	if (!instant_passed(instant_add(b->told, PROGRESS_EVERY), now))
		return;
	b->told = now;
	log_info("%s bytes=%" PRIu64, doing, done);
}

static enum err refuse_foreign_backup(const struct backup_input *b)
{
	enum file_format format = file_format_of(buf_bytes(&b->buf));

	if (format == FILE_FORMAT_OTHER)
		log_warnx("%s does not begin like a Holdfast backup: %s", backup_input_name(b->name),
		    file_format_explain(format));
	if (!file_format_is_no_backup(format))
		return ERR_OK;
	log_errorx(
	    "%s is not a Holdfast backup: %s", backup_input_name(b->name), file_format_explain(format));
	return ERR_DAMAGED;
}

static enum err load_frames(struct backup_input *b, struct image_load *load)
{
	struct bytes frame;
	enum err e;

	while ((e = next_backup_frame(b, &frame)) == ERR_OK) {
		if ((e = image_load_frames(load, frame)) != ERR_OK)
			break;
		b->offset += frame.size;
		buf_consume(&b->buf, frame.size);
		log_restoring(b, "restoring", b->offset, 0);
	}
	if (e == ERR_NOT_FOUND)
		e = image_load_end(load);
	if (e == ERR_OK || image_load_why(load)[0] == '\0')
		return e;
	if (e == ERR_VERSION)
		log_errorx("the backup %s was made by a later version: %s", backup_input_name(b->name),
		    image_load_why(load));
	else
		(void)report_backup_damage(b, image_load_why(load));
	return e;
}

static void on_decryption_failure(struct age_input *in, enum err e, const char *why)
{
	log_errorx("%s: the backup %s: %s", backup_input_name(((struct backup_input *)in)->name),
	    e == ERR_DAMAGED ? "is corrupt"
	    : e == ERR_IO    ? "cannot be read"
			     : "cannot be decrypted",
	    why);
}

/* Begins again, with the content of the encrypted file. */
static enum err decrypt_backup_input(struct backup_input *b, const struct conf_file *identity)
{
	struct buf why = { 0 };

	b->age = (struct age_input){ .raw = stdin, .on_failure = on_decryption_failure };
	if (!age_parse_identities(buf_bytes(&identity->content), &b->age.identities, &why)) {
		log_errorx("%s is encrypted, but %s cannot decrypt it: %s", backup_input_name(b->name),
		    identity->path, buf_text(&why));
		buf_free(&why);
		return ERR_PERMISSION;
	}
	b->decrypted = age_input_open(&b->age, buf_bytes(&b->buf));
	snapshot_reader_free(b->reader);
	b->reader = snapshot_reader_new();
	buf_clear(&b->buf);
	b->ended = false;
	return read_up_to(b, FILE_FORMAT_HEAD_BYTES);
}

enum err backup_input_open(struct backup_input *b, const char *name, const struct conf *c)
{
	enum err e;

	*b = (struct backup_input){ .name = name,
		.reader = snapshot_reader_new(),
		.told = clock_now(),
		.work = { .progress = log_restoring, .arg = b } };
	if ((e = read_up_to(b, FILE_FORMAT_HEAD_BYTES)) != ERR_OK)
		return e;
	if (age_is_head(buf_bytes(&b->buf)) && c->backup_identity_file.path[0] != '\0' &&
	    (e = decrypt_backup_input(b, &c->backup_identity_file)) != ERR_OK)
		return e;
	b->is_of_etcd = file_format_of(buf_bytes(&b->buf)) == FILE_FORMAT_ETCD_SNAPSHOT;
	if (!b->is_of_etcd)
		return refuse_foreign_backup(b);
	bolt_open(&b->db, &b->work,
	    work_open_input(
		&b->work, b->decrypted != NULL ? b->decrypted : stdin, buf_bytes(&b->buf), c->node_data));
	return b->age.error != ERR_OK ? b->age.error : b->work.error;
}

enum err backup_input_load(struct backup_input *b, struct table *t, struct image_head *head)
{
	struct image_load *load = image_load_begin(t, FEATURE_LEVEL_MOST);
	const enum err e = load_frames(b, load);

	if (e == ERR_OK)
		image_load_head(load, head);
	image_load_free(load);
	return e;
}

void backup_input_close(struct backup_input *b)
{
	if (b->work.error != ERR_OK && b->age.error == ERR_OK)
		log_errorx("%s is a snapshot of etcd that cannot be restored: %s", backup_input_name(b->name),
		    buf_text(&b->work.why));
	if (b->is_of_etcd)
		close(b->db.fd);
	if (b->decrypted != NULL)
		fclose(b->decrypted);
	snapshot_reader_free(b->reader);
	buf_free(&b->work.why);
	buf_free(&b->file);
	buf_free(&b->buf);
}
