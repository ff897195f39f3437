#include "worker/backup/shipment.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/crc.h"
#include "worker/backup/chain/delta.h"
#include "worker/kv/image/image.h"
#include "worker/raft/entry.h"

#define WINDOW_BYTES ((uint32_t)1024 * 1024)
#define FIRST_ANSWER_MS 10000
/* A stream holds the log or the replica's only scan. */
#define STALL_MS 60000

static struct instant shipment_now(const struct shipment *s)
{
	return s->env->clock(s->env->arg);
}

void shipment_cancel(struct shipment *s)
{
	if (s->kind == SHIPMENT_NONE)
		return;
	s->kind = SHIPMENT_NONE;
	s->env->cancel(s->env->arg, &(struct ipc_cancel){ s->id });
	if (s->uploader.jobs > 0 || s->file.end.index != 0)
		uploader_cancel(&s->uploader, shipment_now(s));
}

static void end_shipment(struct shipment *s, enum err e, const char *why, const struct upload_job *job)
{
	const struct shipment_end end = { s->kind, e, why, job };

	if (e != ERR_OK)
		shipment_cancel(s);
	s->kind = SHIPMENT_NONE;
	s->ended(s->arg, &end);
}

static void on_shipment_job(void *arg, const struct upload_job *j)
{
	struct shipment *s = arg;

	s->heard = shipment_now(s);
	if (j->failure != NULL)
		end_shipment(s, ERR_IO, j->failure, j);
	else if (j->task != UPLOAD_WRITE || j->is_last)
		end_shipment(s, ERR_OK, "", j);
	else
		s->env->credit(s->env->arg, &(struct ipc_credit){ s->id, (uint32_t)j->piece->size });
}

void shipment_start(struct shipment *s, const char *name, struct target *t, const struct age_keys *recipients)
{
	s->file.keys = crc32c(0, bytes_of(recipients->keys, recipients->count * AGE_KEY_BYTES));
	s->file.is_encrypted = recipients->count > 0;
	s->uploader = (struct uploader){
		.done = on_shipment_job, .arg = s, .writer = { .target = t, .recipients = recipients }
	};
	uploader_start(&s->uploader, s->env->lanes, name);
}

bool shipment_is_idle(const struct shipment *s)
{
	return s->kind == SHIPMENT_NONE && s->uploader.jobs == 0;
}

static void begin_shipment(struct shipment *s, enum shipment_kind kind, struct backup_history h)
{
	assert(shipment_is_idle(s));
	s->kind = kind;
	s->history = h;
	s->id += 2;
	s->file.end = (struct backup_point){ 0 };
	s->has_answer = false;
	s->heard = shipment_now(s);
}

static void submit_shipment_job(struct shipment *s, struct upload_job job)
{
	assert(s->kind != SHIPMENT_NONE);
	job.history = s->history;
	job.file = s->file;
	uploader_submit(&s->uploader, job, shipment_now(s));
}

void shipment_send_delta(struct shipment *s, struct backup_history h, struct backup_point after)
{
	begin_shipment(s, SHIPMENT_DELTA, h);
	s->after = after;
	s->env->read_log(s->env->arg, &(struct ipc_read_log){ .id = s->id, .after = after.index });
}

void shipment_send_base(struct shipment *s, struct backup_history h, uint64_t least_time_ms)
{
	begin_shipment(s, SHIPMENT_BASE, h);
	s->file.end.time_ms = least_time_ms;
	s->env->request(s->env->arg, &(struct ipc_request){ .id = s->id,
					 .kind = REQUEST_BACKUP,
					 .level = LEVEL_LINEARIZABLE,
					 .time_ms = FIRST_ANSWER_MS,
					 .credential = CREDENTIAL_OF_NODE });
}

void shipment_check(struct shipment *s, struct backup_point point)
{
	begin_shipment(s, SHIPMENT_CHECK, s->history);
	s->env->read_log(s->env->arg, &(struct ipc_read_log){ s->id, point.index, true, point.tag });
}

void shipment_inspect(struct shipment *s, struct backup_history h)
{
	begin_shipment(s, SHIPMENT_INSPECTION, h);
	submit_shipment_job(s, (struct upload_job){ .task = UPLOAD_INSPECT });
}

void shipment_prune(struct shipment *s, struct backup_history h, uint64_t now_ms, uint64_t retention_ms)
{
	begin_shipment(s, SHIPMENT_PRUNE, h);
	submit_shipment_job(
	    s, (struct upload_job){ .task = UPLOAD_PRUNE, .now_ms = now_ms, .retention_ms = retention_ms });
}

void shipment_beat(struct shipment *s, struct backup_history h, struct beat beat)
{
	begin_shipment(s, SHIPMENT_BEAT, h);
	submit_shipment_job(s, (struct upload_job){ .task = UPLOAD_BEAT, .beat = beat });
}

void shipment_look(struct shipment *s, struct backup_history h)
{
	begin_shipment(s, SHIPMENT_LOOK, h);
	submit_shipment_job(s, (struct upload_job){ .task = UPLOAD_LOOK });
}

/* --- answers --- */

static uint64_t date_shipment(const struct shipment *s, uint64_t last_write_ms)
{
	const uint64_t now_ms = s->env->wall_clock(s->env->arg);

	return MAX(now_ms, last_write_ms);
}

static void begin_delta_file(struct shipment *s, struct bytes result)
{
	struct buf head = { 0 };
	struct ipc_log_end end;

	assert(result.size == sizeof(end));
	memcpy(&end, result.data, sizeof(end));
	s->file.end = (struct backup_point){ end.index, end.revision, date_shipment(s, end.wall_ms),
		(uint32_t)end.tag };
	s->file.entries = end.index - s->after.index;
	delta_put_head(
	    &head, s->history, &s->file, s->after.tag, (struct kv_hash){ end.hash_high, end.hash_low });
	submit_shipment_job(
	    s, (struct upload_job){
		   .task = UPLOAD_WRITE, .piece = blob_new(buf_bytes(&head)), .is_first = true });
	buf_free(&head);
}

static void name_base_file(struct shipment *s, struct bytes first_frames)
{
	struct image_load *load = image_load_begin(NULL, FEATURE_LEVEL_MOST);
	struct image_head head;

	/* Only the head is needed, and this node has just written it. */
	(void)image_load_frames(load, first_frames);
	image_load_head(load, &head);
	image_load_free(load);
	assert(head.index != 0);
	s->file.end = (struct backup_point){ head.index, head.revision, date_shipment(s, s->file.end.time_ms),
		entry_tag(head.term, head.time_ms) };
	s->file.entries = 0;
}

void shipment_on_answer(struct shipment *s, const struct ipc_answer *a)
{
	const bool is_first = s->file.end.index == 0;

	if (s->kind == SHIPMENT_NONE || a->id != s->id)
		return;
	s->heard = shipment_now(s);
	if (a->error != ERR_OK || s->kind == SHIPMENT_CHECK) {
		char *why =
		    bytes_dup_text(a->text.size > 0 ? a->text : bytes_text(err_text((enum err)a->error)));

		end_shipment(s, (enum err)a->error, why, NULL);
		free(why);
	} else if (!s->has_answer) {
		s->has_answer = true;
		if (s->kind == SHIPMENT_DELTA)
			begin_delta_file(s, a->result);
		else
			s->file.end.time_ms = MAX(s->file.end.time_ms, a->floor);
		s->env->credit(s->env->arg, &(struct ipc_credit){ s->id, WINDOW_BYTES });
	} else {
		if (is_first)
			name_base_file(s, a->result);
		submit_shipment_job(s, (struct upload_job){ .task = UPLOAD_WRITE,
					   .piece = blob_new(a->result),
					   .is_first = is_first,
					   .is_last = !a->more });
	}
}

void shipment_tick(struct shipment *s)
{
	const struct instant now = shipment_now(s);

	/* A base may wait for a scheduled backup. After that, the replica answers by the request's deadline. */
	if (s->kind == SHIPMENT_NONE || (s->kind == SHIPMENT_BASE && !s->has_answer))
		return;
	if (span_to_ms(uploader_stall(&s->uploader, now)) > STALL_MS)
		end_shipment(s, ERR_IO, "the target has not responded for a minute", NULL);
	else if (s->uploader.jobs == 0 &&
		 span_to_ms(instant_between(s->heard, now)) > (s->has_answer ? STALL_MS : FIRST_ANSWER_MS))
		end_shipment(s, ERR_TIMEOUT, "this node is lagging, or has no leader", NULL);
}
