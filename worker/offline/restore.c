#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "common/format/file_format.h"
#include "common/report/log.h"
#include "common/format/snapshot_file.h"
#include "common/text/shell.h"
#include "common/wire.h"
#include "worker/kv/image/image.h"
#include "worker/offline/offline.h"
#include "worker/replica/datadir/new_cluster.h"
#include "worker/worker.h"

#define READ_BYTES (1024 * 1024)
#define FRAME_HEAD_BYTES 8
#define PROGRESS_EVERY span_ms(2000)
#define CLOCK_SLACK_S 60

struct backup {
	const char *name;
	struct snapshot_reader *reader;
	struct buf file; /* room for one read */
	struct buf buf; /* read, but not loaded yet */
	uint64_t offset; /* of what is in `buf` */
	bool ended;
	struct instant told; /* when progress was last logged */
};

/* --- the directory --- */

struct directory_survey {
	struct buf names; /* of all that a new directory lacks */
	bool beyond_start; /* one of them is more than the first start of a node leaves */
};

/* The supervisor makes lock and run before this program starts, and a separate filesystem has lost+found. */
static void note_foreign_name(void *arg, const char *name)
{
	struct directory_survey *survey = arg;

	if (strcmp(name, "lock") == 0 || strcmp(name, "run") == 0 || strcmp(name, "lost+found") == 0)
		return;
	buf_printf(&survey->names, "%s%s", survey->names.size > 0 ? ", " : "", name);
	survey->beyond_start |= strcmp(name, "identity") != 0 && strcmp(name, "ballast") != 0 &&
				strcmp(name, "state") != 0 && strcmp(name, "state.0") != 0;
}

/* Has the node never had a cluster, nor keys? A package starts such a node when it is installed. */
static bool is_unused_node(const struct offline *o)
{
	struct identity identity;
	struct table *t;
	uint64_t keys;
	bool unused;

	if (identity_read(&identity, o->disk) != ERR_OK)
		return false;
	unused = identity.phase == IDENTITY_UNFORMED;
	identity_free(&identity);
	if (!unused || tables_open(o->tables, &t) != ERR_OK)
		return false;
	unused = table_count(t, TABLE_KEYS, bytes_text(""), bytes_text(""), &keys) == ERR_OK && keys == 0;
	tables_close(o->tables, t);
	return unused;
}

/* The advice moves the content, because the directory itself may be a mount point. */
static void refuse_used_directory(const char *path, const char *names)
{
	char *real = realpath(path, NULL), *word = shell_word(real != NULL ? real : path);

	log_errorx("a backup is restored into an empty directory only; in %s there is %s; to set that aside, "
		   "run as root: find %s -mindepth 1 -maxdepth 1 ! -name lost+found "
		   "-exec mv -t \"$(mktemp -d %s.old.XXXXXX)\" {} +",
	    path, names, word, word);
	free(word);
	free(real);
}

/* The directory must be empty, or have only an unused node, or the remains of an interrupted restore, which starts over. */
static int check_directory(const struct offline *o, bool *has_node)
{
	const char *path = o->conf->node_data;
	struct new_cluster before;
	struct directory_survey survey = { 0 };
	enum err e = new_cluster_read(&before, o->disk);
	bool again = e == ERR_OK && before.work == NEW_CLUSTER_RESTORE;
	int status = EX_OK;

	new_cluster_free(&before);
	if (again)
		log_info("an earlier restore into %s was interrupted; this one starts over", path);
	else if ((e = disk_list(o->disk, "", note_foreign_name, &survey)) != ERR_OK)
		status = worker_status(e);
	else if (survey.names.size > 0 && (survey.beyond_start || !is_unused_node(o))) {
		refuse_used_directory(path, buf_text(&survey.names));
		status = EX_CANTCREAT;
	}
	*has_node = survey.names.size > 0;
	buf_free(&survey.names);
	return status;
}

/* --- the backup --- */

static const char *shown(const char *name)
{
	return strcmp(name, "-") == 0 ? "standard input" : name;
}

static enum err report_backup_damage(const struct backup *b, const char *reason)
{
	log_errorx(
	    "%s: the backup is damaged offset=%" PRIu64 " reason=\"%s\"", shown(b->name), b->offset, reason);
	return ERR_DAMAGED;
}

static enum err take_from_file(struct backup *b, struct bytes piece)
{
	enum err e = snapshot_reader_put(b->reader, piece, &b->buf);

	b->ended = piece.size == 0;
	return e == ERR_OK ? ERR_OK : report_backup_damage(b, SNAPSHOT_DAMAGE);
}

/* Reads until the buffer has `size` bytes or the input ends. */
static enum err read_up_to(struct backup *b, size_t size)
{
	while (b->buf.size < size && !b->ended) {
		ssize_t n = read(STDIN_FILENO, buf_reserve(&b->file, READ_BYTES), READ_BYTES);
		enum err e;

		if (n == -1 && errno == EINTR)
			continue;
		if (n == -1) {
			log_error("cannot read the backup %s offset=%" PRIu64, shown(b->name),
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
static size_t frame_size(const struct backup *b)
{
	struct bytes head = bytes_of(b->buf.data, FRAME_HEAD_BYTES);

	return image_frames_whole(head) > 0 ? FRAME_HEAD_BYTES : FRAME_HEAD_BYTES + wire_load_u32(head.data);
}

/* The next frame, borrowed until the next call; ERR_NOT_FOUND after the last. */
static enum err next_backup_frame(struct backup *b, struct bytes *frame)
{
	size_t size;
	enum err e;

	if ((e = read_up_to(b, FRAME_HEAD_BYTES)) != ERR_OK)
		return e;
	if (b->buf.size == 0)
		return b->offset == 0 ? report_backup_damage(b, "it is empty") : ERR_NOT_FOUND;
	if (b->buf.size < FRAME_HEAD_BYTES)
		return report_backup_damage(b, "it ends within a frame");
	size = frame_size(b);
	if ((e = read_up_to(b, size)) != ERR_OK)
		return e;
	if (b->buf.size < size)
		return report_backup_damage(b, "it ends within a frame");
	*frame = bytes_of(b->buf.data, size);
	return ERR_OK;
}

static void log_restoring(struct backup *b)
{
	struct instant now = clock_now();

	if (!instant_passed(instant_add(b->told, PROGRESS_EVERY), now))
		return;
	b->told = now;
	log_info("restoring bytes=%" PRIu64, b->offset);
}

static enum err refuse_foreign_backup(struct backup *b)
{
	enum err e = read_up_to(b, FILE_FORMAT_HEAD_BYTES);
	enum file_format format = file_format_of(buf_bytes(&b->buf));

	if (e != ERR_OK || !file_format_is_no_backup(format))
		return e;
	log_errorx("%s is no backup of Holdfast: %s", shown(b->name), file_format_explain(format));
	return format == FILE_FORMAT_ETCD_SNAPSHOT ? ERR_VERSION : ERR_DAMAGED;
}

static enum err load_frames(struct backup *b, struct image_load *load)
{
	struct bytes frame;
	enum err e;

	while ((e = next_backup_frame(b, &frame)) == ERR_OK) {
		if ((e = image_load_frames(load, frame)) != ERR_OK)
			break;
		b->offset += frame.size;
		buf_consume(&b->buf, frame.size);
		log_restoring(b);
	}
	if (e == ERR_NOT_FOUND)
		e = image_load_end(load);
	if (e == ERR_OK || image_load_why(load)[0] == '\0')
		return e;
	if (e == ERR_VERSION)
		log_errorx(
		    "the backup %s was made by a later version: %s", shown(b->name), image_load_why(load));
	else
		report_backup_damage(b, image_load_why(load));
	return e;
}

static enum err load(struct table *t, const char *name, struct image_head *head)
{
	struct backup b = { .name = name, .reader = snapshot_reader_new(), .told = clock_now() };
	struct image_load *load = image_load_begin(t, FEATURE_LEVEL_MOST);
	enum err e = refuse_foreign_backup(&b);

	if (e == ERR_OK)
		e = load_frames(&b, load);
	if (e == ERR_OK)
		image_load_head(load, head);
	image_load_free(load);
	snapshot_reader_free(b.reader);
	buf_free(&b.file);
	buf_free(&b.buf);
	return e;
}

/* Only a warning, because the clock of the file's server may be the wrong one. */
static void warn_of_future_backup(const char *name)
{
	struct stat st;

	if (fstat(STDIN_FILENO, &st) == 0 && S_ISREG(st.st_mode) && st.st_mtime > time(NULL) + CLOCK_SLACK_S)
		log_warnx(
		    "%s is dated later than this machine's clock: if the clock is behind, revisions may be "
		    "given out twice; then set it, and restore again ahead_seconds=%lld",
		    shown(name), (long long)(st.st_mtime - time(NULL)));
}

/* --- the state --- */

struct restoration {
	struct offline *o;
	const char *name;
	struct new_cluster plan;
	struct image_head head;
	uint64_t keys;
	bool has_old_node; /* the directory has an unused node, whose state is certainly still in force */
	int refusal; /* the status of base_choose() */
};

static struct old_cluster old_cluster_of_backup(const struct image_head *head)
{
	return (struct old_cluster){ head->index, head->level };
}

/* Loads the backup and moves the state to where the new cluster begins. All of that must be done before it is
 * put in force. */
static enum err fill(struct restoration *r, struct table *t)
{
	struct kv *kv;
	uint64_t base;
	enum err e;

	if ((e = load(t, r->name, &r->head)) != ERR_OK)
		return e;
	/* The clock is read after the load, during which another cluster may have given out revisions. */
	if ((r->refusal = base_choose(r->o, old_cluster_of_backup(&r->head), &base)) != EX_OK)
		return ERR_CONFLICT;
	new_cluster_begin_at(&r->plan, base, r->head.term, r->head.time_ms);
	if ((e = kv_open(&kv, t)) != ERR_OK)
		return e;
	if ((e = new_cluster_move_state(&r->plan, kv)) == ERR_OK)
		e = kv_date_move(kv, base_time_ms());
	kv_close(kv);
	return e != ERR_OK ? e : table_count(t, TABLE_KEYS, bytes_text(""), bytes_text(""), &r->keys);
}

static enum err make_state(struct restoration *r)
{
	struct tables *tables = r->o->tables;
	struct table *before, *t;
	enum err e;

	if ((e = tables_open(tables, &before)) != ERR_OK)
		return e;
	if ((e = tables_make(tables, &t)) != ERR_OK)
		goto out;
	if ((e = fill(r, t)) == ERR_OK) {
		r->has_old_node = false;
		e = tables_adopt(tables, t);
	}
	if (e != ERR_OK) {
		tables_drop(tables, t);
		goto out;
	}
	tables_close(tables, t);
out:
	tables_drop(tables, before);
	return e;
}

static enum err build(struct restoration *r)
{
	enum err e;

	if ((e = new_cluster_note(&r->plan, r->o->disk)) != ERR_OK || (e = make_state(r)) != ERR_OK)
		return e;
	return new_cluster_finish(&r->plan, r->o->disk, r->o->conf->log_segment);
}

static int conclude_failed_restore(const struct restoration *r, enum err e)
{
	const char *cause = e == ERR_VERSION ? "this version cannot read that file" : err_text(e);

	if (r->refusal != EX_OK)
		cause = "there is no safe revision to go on with";
	if (r->has_old_node && new_cluster_remove_note(r->o->disk) == ERR_OK)
		log_errorx(
		    "nothing was restored: %s; the node in %s is as it was", cause, r->o->conf->node_data);
	else
		log_errorx("nothing was restored: %s; no node can start in %s until a restore succeeds or "
			   "the directory is emptied",
		    cause, r->o->conf->node_data);
	if (r->refusal != EX_OK)
		return r->refusal;
	return e == ERR_DAMAGED || e == ERR_VERSION ? EX_DATAERR : worker_status(e);
}

int restore(struct offline *o, const char *name)
{
	const struct conf *c = o->conf;
	struct restoration r = { .o = o, .name = name };
	int status = check_directory(o, &r.has_old_node);
	uint64_t base;
	enum err e;

	/* A clock that is plainly wrong is refused before the long load. */
	if (status != EX_OK || (status = base_choose(o, (struct old_cluster){ 0 }, &base)) != EX_OK)
		return status;
	log_info("restoring %s into %s", shown(name), c->node_data);
	warn_of_future_backup(name);
	r.plan = new_cluster_plan(NEW_CLUSTER_RESTORE, c->node_id, c->peer_advertise, o->http);
	if ((e = build(&r)) == ERR_OK) {
		base_report(o, old_cluster_of_backup(&r.head), r.plan.base.index);
		printf("restored keys=%" PRIu64 " as of revision=%" PRIu64 " of the cluster %016" PRIx64 "\n"
		       "node %s is the new cluster %016" PRIx64 ", which goes on after revision=%" PRIu64
		       "\n",
		    r.keys, r.head.revision, r.head.cluster, c->node_id, r.plan.next.cluster,
		    r.plan.base.index);
	} else {
		status = conclude_failed_restore(&r, e);
	}
	new_cluster_free(&r.plan);
	return status;
}
