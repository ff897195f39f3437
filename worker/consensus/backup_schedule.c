#include "worker/consensus/backup_schedule.h"

#include <stdlib.h>
#include <string.h>

#include "common/os/free_space.h"
#include "common/os/lane_thread.h"
#include "common/report/log.h"
#include "common/report/status.h"
#include "worker/consensus/backup_files.h"
#include "worker/kv/kv.h"

#define TICK_MS_MAX 1000
#define TICKS_IN_PERIOD 32
#define PAUSE_MS_MIN 1000
#define PAUSE_MS_MAX (3600 * 1000)
/* A backup holds the replica's only scan, so it must not wait for a hanging disk for ever. */
#define STALL_MS 60000

enum backup_phase { PHASE_IDLE, PHASE_CONFIRMING, PHASE_OPENING, PHASE_COPYING, PHASE_CHECKING };
enum backup_task { TASK_SURVEY, TASK_BEGIN, TASK_APPEND, TASK_FINISH, TASK_ABANDON };

struct backup_job {
	struct job job;
	enum backup_task task;
	struct blob *frames;
	uint64_t attempt, reserve;
	size_t keep;
	bool good;
};

struct backup_schedule {
	struct worker *worker;
	struct replica *replica;
	struct loop_timer *timer;
	struct lane *lane;
	char *data_dir; /* a copy for the lane */
	struct backup_files *files; /* belongs to the lane while it has jobs */
	size_t jobs;
	enum backup_phase phase;
	uint64_t attempt; /* rises when one is given up */
	uint64_t reserve;
	time_t begun_time;
	struct instant begun, stalled, retry;
	struct instant
	    last; /* when the newest backup began; negative if that was before the machine's start */
	int64_t pause_ms; /* after the last failure; 0 after a success */
	bool surveyed, has_last;
};

static struct instant schedule_now(const struct backup_schedule *s)
{
	return loop_now(s->worker->loop);
}

static int64_t least_ms(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

/* --- on the lane --- */

static bool append_backup_frames(const struct backup_schedule *s, const struct backup_job *j)
{
	return backup_files_append(s->files, blob_bytes(j->frames),
	    free_space_beside_backups(s->files->directory, s->data_dir, j->reserve));
}

static bool run_backup_job(const struct backup_schedule *s, const struct backup_job *j)
{
	switch (j->task) {
	case TASK_SURVEY:
		return backup_files_survey(s->files);
	case TASK_BEGIN:
		return backup_files_begin(s->files, j->keep);
	case TASK_APPEND:
		return append_backup_frames(s, j);
	case TASK_FINISH:
		return append_backup_frames(s, j) && backup_files_finish(s->files, s->begun_time, j->keep);
	case TASK_ABANDON:
		backup_files_abandon(s->files);
	}
	return true;
}

static void run_backup_jobs(void *arg, struct jobs *jobs)
{
	struct job *job;

	STAILQ_FOREACH (job, jobs, link) {
		struct backup_job *j = (struct backup_job *)job;

		j->good = run_backup_job(arg, j);
	}
}

/* --- one backup --- */

/* Takes the frames, which may be NULL. */
static void submit_backup_job(struct backup_schedule *s, enum backup_task task, struct blob *frames)
{
	struct backup_job *j = xmalloc(sizeof(*j));

	*j = (struct backup_job){ .task = task,
		.frames = frames,
		.attempt = s->attempt,
		.reserve = s->reserve,
		.keep = (size_t)s->worker->conf->backup_keep };
	s->jobs++;
	s->stalled = instant_add(schedule_now(s), span_ms(STALL_MS));
	lane_submit(s->lane, &j->job);
}

static void give_backup_up(struct backup_schedule *s)
{
	s->attempt++;
	s->phase = PHASE_IDLE;
	submit_backup_job(s, TASK_ABANDON, NULL);
}

static void fail_scheduled_backup(struct backup_schedule *s, struct bytes why)
{
	int64_t most = least_ms(span_to_ms(s->worker->conf->backup_every), PAUSE_MS_MAX);

	s->pause_ms = least_ms(s->pause_ms == 0 ? PAUSE_MS_MIN : 2 * s->pause_ms, most);
	s->retry = instant_add(schedule_now(s), span_ms(s->pause_ms));
	metric_add(s->worker->metrics->backup_failures_total, 1);
	metric_set(s->worker->metrics->backup_failing, 1);
	log_warnx("a scheduled backup failed directory=%s reason=\"%.*s\" retry=%ds", s->files->directory,
	    (int)why.size, (const char *)why.data, (int)(s->pause_ms / 1000));
	give_backup_up(s);
}

static void ask_for_schedule(struct backup_schedule *s, enum request_kind kind, struct bytes operation)
{
	const struct ipc_request q = { .id = s->attempt,
		.kind = (uint8_t)kind,
		.level = LEVEL_LINEARIZABLE,
		.time_ms = STALL_MS,
		.credential = CREDENTIAL_OF_NODE,
		.operation = operation };

	replica_request(s->replica, BACKUP_SCHEDULE_CLIENT, &q, schedule_now(s));
}

static void begin_scheduled_backup(struct backup_schedule *s)
{
	struct buf steps = { 0 }, txn = { 0 };

	s->phase = PHASE_CONFIRMING;
	s->begun = schedule_now(s);
	s->begun_time = time(NULL);
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_GET, .key = bytes_text("any key will do") });
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	ask_for_schedule(s, REQUEST_READ, buf_bytes(&txn));
	buf_free(&steps);
	buf_free(&txn);
}

/* The data may be on the same filesystem. Below twice the mark, the node would begin to give up files. */
static uint64_t reserve_of_status(struct bytes encoded)
{
	struct reader r = reader_of(encoded);
	struct status_node status;

	status_node_get(&r, &status);
	return 2 * status.free_mark;
}

/* The replica must not be called from here, so each step goes through the lane. */
void backup_schedule_answer(struct backup_schedule *s, const struct ipc_answer *a)
{
	if (a->error != ERR_OK) {
		fail_scheduled_backup(
		    s, a->text.size > 0 ? a->text : bytes_text(err_text((enum err)a->error)));
	} else if (s->phase == PHASE_CONFIRMING) {
		s->phase = PHASE_OPENING;
		submit_backup_job(s, TASK_BEGIN, NULL);
	} else if (s->phase == PHASE_OPENING) {
		s->phase = PHASE_COPYING;
		s->reserve = reserve_of_status(a->result);
		submit_backup_job(s, TASK_APPEND, NULL);
	} else if (a->more) {
		submit_backup_job(s, TASK_APPEND, blob_new(a->result));
	} else {
		s->phase = PHASE_CHECKING;
		submit_backup_job(s, TASK_FINISH, blob_new(a->result));
	}
}

static void note_newest_backup(struct backup_schedule *s, struct backup_file b, struct instant begun)
{
	s->has_last = b.time > 0;
	s->last = begun;
	s->pause_ms = 0;
	metric_set(s->worker->metrics->backup_failing, 0);
	metric_set(s->worker->metrics->backup_last_time_seconds, s->has_last ? (uint64_t)b.time : 0);
	metric_set(s->worker->metrics->backup_last_bytes, b.bytes);
}

static void take_backup_survey(struct backup_schedule *s)
{
	struct backup_file b = s->files->newest;
	struct span age = span_ms(b.time > 0 ? (time(NULL) - b.time) * 1000 : 0);

	s->surveyed = true;
	note_newest_backup(s, b, (struct instant){ schedule_now(s).ns - age.ns });
}

static void continue_scheduled_backup(struct backup_schedule *s, const struct backup_job *j)
{
	switch (j->task) {
	case TASK_SURVEY:
		take_backup_survey(s);
		break;
	case TASK_BEGIN:
		ask_for_schedule(s, REQUEST_BACKUP, bytes_text(""));
		return;
	case TASK_APPEND:
		/* A credit of one byte brings one slice. */
		replica_credit(s->replica, BACKUP_SCHEDULE_CLIENT, s->attempt,
		    j->frames == NULL ? 1 : (uint32_t)j->frames->size);
		return;
	case TASK_FINISH:
		s->phase = PHASE_IDLE;
		note_newest_backup(s, s->files->newest, s->begun);
		metric_add(s->worker->metrics->backups_total, 1);
		break;
	case TASK_ABANDON:
		return;
	}
	loop_timer_set(s->timer, schedule_now(s));
}

static void break_scheduled_backup(struct backup_schedule *s, struct bytes why)
{
	replica_forget(s->replica, BACKUP_SCHEDULE_CLIENT);
	fail_scheduled_backup(s, why);
}

static void on_backup_job_done(void *arg, struct job *job)
{
	struct backup_schedule *s = arg;
	struct backup_job *j = (struct backup_job *)job;

	s->jobs--;
	if (j->attempt == s->attempt && j->good)
		continue_scheduled_backup(s, j);
	else if (j->attempt == s->attempt)
		break_scheduled_backup(s, buf_bytes(&s->files->why));
	blob_unref(j->frames);
	free(j);
}

/* --- the schedule --- */

static void follow_backup_directory(struct backup_schedule *s)
{
	const struct conf *conf = s->worker->conf;
	uint64_t cluster = replica_view(s->replica).cluster;

	if (s->files != NULL && strcmp(s->files->directory, conf->backup_directory) == 0)
		return;
	backup_files_free(s->files);
	s->files = NULL;
	s->surveyed = false;
	note_newest_backup(s, (struct backup_file){ 0 }, schedule_now(s));
	if (conf->backup_directory[0] == '\0' || cluster == 0)
		return;
	s->files = backup_files_new(conf->backup_directory, cluster, conf->node_id);
	if (s->lane == NULL) {
		s->data_dir = xstrdup(conf->node_data);
		s->lane = lane_thread_new(
		    s->worker->loop, "backup", (struct lane_work){ run_backup_jobs, on_backup_job_done, s });
		lane_thread_waits_outside(s->lane);
	}
}

static void back_up_if_due(struct backup_schedule *s)
{
	struct span every = s->worker->conf->backup_every;
	struct instant now = schedule_now(s);
	struct instant own_due = s->has_last ? (struct instant){ s->last.ns + every.ns } : now;

	if (s->files == NULL || !instant_passed(s->retry, now))
		return;
	if (!s->surveyed)
		submit_backup_job(s, TASK_SURVEY, NULL);
	else if (instant_passed(replica_backup_turn(s->replica, own_due, every, now), now))
		begin_scheduled_backup(s);
}

static void on_schedule_tick(void *arg)
{
	struct backup_schedule *s = arg;
	struct span every = s->worker->conf->backup_every;
	struct span tick = span_ms(least_ms(span_to_ms(every) / TICKS_IN_PERIOD, TICK_MS_MAX));
	bool wanted = s->worker->conf->backup_directory[0] != '\0';

	metric_set(s->worker->metrics->backup_interval_seconds, wanted ? (uint64_t)every.ns : 0);
	if (s->phase == PHASE_IDLE && s->jobs == 0) {
		follow_backup_directory(s);
		back_up_if_due(s);
	} else if ((s->phase == PHASE_OPENING || s->phase == PHASE_COPYING) &&
		   instant_passed(s->stalled, schedule_now(s))) {
		break_scheduled_backup(s, bytes_text("nothing could be written for a minute"));
	}
	if (wanted || s->files != NULL)
		loop_timer_set(s->timer, instant_add(schedule_now(s), tick));
}

struct backup_schedule *backup_schedule_start(struct worker *w, struct replica *r)
{
	struct backup_schedule *s = xmalloc(sizeof(*s));

	*s = (struct backup_schedule){ .worker = w, .replica = r, .attempt = 1 };
	s->timer = loop_timer_new(w->loop, on_schedule_tick, s);
	backup_schedule_reload(s);
	return s;
}

void backup_schedule_reload(struct backup_schedule *s)
{
	if (s == NULL)
		return;
	/* The cause may be mended, and no attempt shows that while another node has stepped in. */
	metric_set(s->worker->metrics->backup_failing, 0);
	s->retry = schedule_now(s);
	loop_timer_set(s->timer, s->retry);
}

void backup_schedule_stop(struct backup_schedule *s)
{
	if (s == NULL)
		return;
	loop_timer_set(s->timer, INSTANT_NEVER);
	replica_forget(s->replica, BACKUP_SCHEDULE_CLIENT);
	if (s->files != NULL)
		give_backup_up(s);
}
